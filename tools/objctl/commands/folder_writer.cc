// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/commands/folder_writer.hh"

#include <sys/stat.h>

#include <span>

namespace objctl {
namespace {

// Above this, a second copy of the bytes costs more than a put of their own.
constexpr uint64_t kSmallFileBytesMax = uint64_t{256} << 10;
constexpr uint64_t kFolderBatchBytes = uint64_t{8} << 20;
constexpr size_t kFolderBatchFiles = 1024;

}  // namespace

Outcome<void> FolderWriter::add(const std::string& path, const LocalFolder::Entry& entry,
                                const StoredFile& old, uint64_t mark_version, Progress& progress) {
  obj_put_options how = library_options(options_);
  how.name = name_in(old.object).data();  // NOLINT(*-stringview-data-usage): the end of a string
  how.mode = entry.mode;
  how.mark_version = mark_version;
  // A plain put fails if the name is taken meanwhile. Unlike a comparison, it can end a loss. A
  // comparison would also wait for a silent node, and fail once that is lost.
  if (old.state != OBJ_STATE_MISSING) how.flags &= ~OBJ_PUT_REPLACE;
  if (!old.is_gone()) how.if_version = old.version;
  how.flags |= OBJ_PUT_FILE | (how.if_version != 0 ? OBJ_PUT_IF_VERSION : 0);

  const auto link = std::as_bytes(std::span(entry.link));
  std::vector<std::byte> bytes(link.begin(), link.end());
  if (S_ISREG(entry.mode)) {
    OBJ_TRY(Input input, Input::open(path));
    OBJ_DO(input.measure(kSmallFileBytesMax, Progress::Shown::kNever));
    if (input.size_bytes() > kSmallFileBytesMax) {
      OBJ_DO(flush());
      const int32_t timeout_ms =
          global_.timeout_ms.value_or(default_timeout_ms(options_, input.size_bytes()));
      OBJ_TRY(const uint64_t version,
              put_file(session_, how, input, metadata_, timeout_ms, progress, global_));
      note(old, version);
      return {};
    }
    bytes.resize(input.size_bytes());
    OBJ_DO(input.copy_to(bytes, progress));
  }
  batch_bytes_ += bytes.size() + metadata_.size();
  batch_.push_back({&old, how, std::move(bytes)});
  return batch_.size() < kFolderBatchFiles && batch_bytes_ < kFolderBatchBytes ? Outcome<void>()
                                                                               : flush();
}

Outcome<void> FolderWriter::flush() {
  if (batch_.empty()) return {};
  entries_.clear();
  for (SmallFile& file : batch_) {
    file.data = {file.bytes.data(), file.bytes.size()};
    entries_.push_back({nullptr, &file.data, 1, metadata_.data(),
                        file.old != nullptr ? metadata_.size() : 0, &file.options});
  }
  statuses_.assign(batch_.size(), OBJ_ECANCELLED);
  versions_.assign(batch_.size(), 0);
  const int32_t timeout_ms =
      global_.timeout_ms.value_or(default_timeout_ms(options_, batch_bytes_));
  const auto begin = [&](obj_request** request) {
    return obj_put_many_versions_async(session_.get(), entries_.data(), entries_.size(), timeout_ms,
                                       statuses_.data(), versions_.data(), request);
  };
  Outcome<void> put = await_request(session_.get(), "", timeout_ms, begin);
  for (size_t i = 0; i < batch_.size() && batch_[i].old != nullptr; i++) {
    if (statuses_[i] == OBJ_OK) {
      note(*batch_[i].old, versions_[i]);
    } else if (!put && put.error().what.empty()) {
      put.error().what = "put " + batch_[i].old->object.spelling;
    }
  }
  if (!put && put.error().may_have_changed) return put;
  batch_.clear();
  batch_bytes_ = 0;
  return put;
}

Outcome<uint64_t> FolderWriter::put_mark(const obj_put_options& how) {
  batch_.push_back({nullptr, how});
  OBJ_DO(flush());
  return versions_.front();
}

void FolderWriter::note(const StoredFile& old, uint64_t version) {
  if (old.version != 0 || old.is_gone()) {
    written_.has_changed_others = true;
  } else {
    written_.added.push_back({old.object, version});
  }
}

}  // namespace objctl
