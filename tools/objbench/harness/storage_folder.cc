// SPDX-License-Identifier: Apache-2.0
#include "tools/objbench/harness/storage_folder.hh"

#include <fmt/format.h>

#include <filesystem>
#include <system_error>

namespace objbench {
namespace {

Outcome<void> require_disk(const std::string& directory, uint64_t size_bytes, const char* remedy) {
  std::error_code error;
  const auto space = std::filesystem::space(directory, error);
  if (error) return std::unexpected(directory + ": " + error.message());
  if (space.available >= size_bytes) return {};
  return std::unexpected(fmt::format("needs {} MiB of disk in {}, {} MiB are free: {}",
                                     size_bytes >> 20, directory, space.available >> 20, remedy));
}

}  // namespace

Outcome<StorageFolder> StorageFolder::create(const std::string& parent, uint64_t size_bytes,
                                             const char* remedy) {
  OBJ_DO(require_disk(parent, size_bytes, remedy));
  const std::string path = parent + "/storage";
  std::error_code error;
  std::filesystem::create_directory(path, error);
  if (error) return std::unexpected(path + ": " + error.message());
  return StorageFolder(path);
}

StorageFolder::~StorageFolder() {
  std::error_code ignored;
  if (!path_.empty()) std::filesystem::remove_all(path_, ignored);
}

}  // namespace objbench
