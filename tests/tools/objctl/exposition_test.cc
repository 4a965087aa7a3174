// SPDX-License-Identifier: Apache-2.0
// Goal: the text is what Prometheus's format asks for, whatever bytes the labels have.
#include "tools/objctl/pages/exposition.hh"

#include <gtest/gtest.h>

namespace objctl {
namespace {

TEST(Exposition, has_help_and_type_once_before_the_samples) {
  Exposition page;
  page.begin("room_bytes", "Room.");
  page.sample({{"disk", "a"}}, 12);
  page.sample({{"disk", "b"}, {"kind", "new"}}, 0.5);
  page.begin("errors_total", "Errors.");
  page.sample({}, uint64_t{1} << 63);
  EXPECT_EQ(page.text(),
            "# HELP room_bytes Room.\n"
            "# TYPE room_bytes gauge\n"
            "room_bytes{disk=\"a\"} 12\n"
            "room_bytes{disk=\"b\",kind=\"new\"} 0.5\n"
            "# HELP errors_total Errors.\n"
            "# TYPE errors_total counter\n"
            "errors_total 9223372036854775808\n");
}

TEST(Exposition, escapes_what_would_end_a_label) {
  Exposition page;
  page.begin("x", "X.");
  page.sample({{"path", "a\"b\\c\nd"}}, true);
  EXPECT_TRUE(page.text().ends_with("\nx{path=\"a\\\"b\\\\c\\nd\"} 1\n")) << page.text();
}

TEST(Exposition, leaves_out_a_metric_without_numbers) {
  Exposition page;
  page.begin("x", "X.");
  page.sample({}, Json());
  page.sample({}, "12");
  EXPECT_EQ(page.text(), "");
}

}  // namespace
}  // namespace objctl
