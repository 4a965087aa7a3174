// SPDX-License-Identifier: Apache-2.0
// A site's class and level are found where NCCL finds them. The test names both files itself.
#include "fabric/verbs/device/site_settings.hh"

#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>

#include "tests/temp_dir.hh"

namespace obj::verbs::site_settings_test {

class SiteFiles : public testing::Test {
 protected:
  SiteFiles() { ::setenv("NCCL_CONF_FILE", folder.file("user").c_str(), 1); }
  void SetUp() override { TearDown(); }
  void TearDown() override {
    for (const char* name : {"NCCL_IB_TC", "NCCL_IB_SL", "UCX_IB_TRAFFIC_CLASS", "UCX_IB_SL"}) {
      ::unsetenv(name);
    }
  }
  void write(const char* name, const char* text) const { std::ofstream(folder.file(name)) << text; }
  [[nodiscard]] SiteSettings found() const { return SiteSettings::read(folder.file("system")); }

  TempDir folder;
};

TEST_F(SiteFiles, give_each_variable_from_the_first_place_that_has_it) {
  EXPECT_FALSE(found().traffic_class || found().service_level);
  write("system", "NCCL_IB_TC=96\nNCCL_IB_SL=3");
  EXPECT_EQ(found().traffic_class, 96);
  write("user", "NCCL_IB_TC=104\n");
  EXPECT_EQ(found().traffic_class, 104);
  EXPECT_EQ(found().service_level, 3);
  ::setenv("NCCL_IB_TC", "106", 1);
  EXPECT_EQ(found().traffic_class, 106);
  ::setenv("NCCL_IB_TC", "-1", 1);
  EXPECT_EQ(found().traffic_class, std::nullopt);
}

TEST_F(SiteFiles, are_read_as_nccl_reads_them) {
  write("system",
        "#NCCL_IB_TC=1\n\nexport NCCL_IB_TC=2\nNCCL_IB_TCX=3\nNCCL_IB_TC=0x68 # lossless\n"
        "NCCL_IB_TC=4\nNCCL_IB_SL= 5\r\n");
  EXPECT_EQ(found().traffic_class, 104);
  EXPECT_EQ(found().service_level, 5);
}

TEST_F(SiteFiles, give_way_to_ucx_only_where_nccl_has_no_number) {
  ::setenv("UCX_IB_TRAFFIC_CLASS", "96", 1);
  ::setenv("UCX_IB_SL", "2", 1);
  write("system", "NCCL_IB_TC=106\nNCCL_IB_SL=16\n");
  EXPECT_EQ(found().traffic_class, 106);
  EXPECT_EQ(found().service_level, 2);
  for (const char* none : {"", "-1", "256", "10x"}) {
    ::setenv("NCCL_IB_TC", none, 1);
    EXPECT_EQ(found().traffic_class, 96) << none;
  }
  ::setenv("UCX_IB_SL", "auto", 1);
  EXPECT_EQ(found().service_level, std::nullopt);
}

}  // namespace obj::verbs::site_settings_test
