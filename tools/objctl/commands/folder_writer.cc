// SPDX-License-Identifier: Apache-2.0
#include "tools/objctl/commands/folder_writer.hh"

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "tools/job_store.hh"

namespace objctl {
namespace {

constexpr uint64_t kFilePartBytes = uint64_t{8} << 20;
// Above this, a second copy of the bytes costs more than a put of their own.
constexpr uint64_t kSmallFileBytesMax = uint64_t{256} << 10;
constexpr uint64_t kFolderBatchBytes = uint64_t{8} << 20;
constexpr size_t kFolderBatchFiles = 1024;

std::string_view variable(const char* name) {
  const char* const value = std::getenv(name);
  return value != nullptr ? value : "";
}

// Parts have a lasting scope of their own, so the file must be meant to last as long as the store.
bool may_have_parts(const PutOptions& options, const GlobalOptions& global) {
  if (options.cache || options.ttl_s != 0 || !options.scope.empty()) return false;
  const std::string_view socket = global.socket.empty() ? variable("OBJD_SOCKET") : global.socket;
  const bool is_jobs_store = !socket.empty() && socket == variable(objtool::kOwnSocketVariable);
  const std::string_view scope = variable("OBJD_SCOPE");
  return scope.empty() || (is_jobs_store && scope == objtool::kOwnStoreScope);
}

}  // namespace

void free_unused_parts(const StoredFiles& files, const WrittenFiles& written) {
  const StoredFile& file = written.in_parts;
  if (!file.has_parts()) return;
  const auto now = files.find(file.object);
  if (now && now->scope != file.scope) obj_scope_end(files.client(), file.scope.c_str());
}

FolderWriter::FolderWriter(Session session, const PutOptions& options, const GlobalOptions& global,
                           std::string metadata, WrittenFiles& written, Guard guard)
    : options_(options),
      global_(global),
      metadata_(std::move(metadata)),
      executable_metadata_(metadata_.empty() ? kExecutableTag : metadata_),
      written_(written),
      guard_(std::move(guard)),
      writer_(std::move(session), global) {}

PutOptions FolderWriter::options_for(const StoredFile& old) const {
  PutOptions each = options_;
  each.inherits = false;  // the scope of a file is that of its parts
  each.object = old.object;
  each.name = name_in(old.object);
  // A comparison would wait for the silent node, and fail once that is lost.
  if (old.state == OBJ_STATE_MISSING && each.replace) return each;
  // A plain put fails if the name is taken meanwhile. Unlike a comparison, it can end a loss.
  each.replace = false;
  if (!old.is_gone() && old.version != 0) each.if_version = old.version;
  return each;
}

Outcome<void> FolderWriter::add(const std::string& path, const StoredFile& old,
                                Progress& progress) {
  PutOptions each = options_for(old);
  OBJ_TRY(Input input, Input::open(path.ends_with('/') ? "/dev/null" : path));
  OBJ_DO(input.measure(arena_bytes_ / 2, Progress::Shown::kNever));
  const std::string& metadata = input.is_executable() ? executable_metadata_ : metadata_;
  const uint64_t size_bytes = input.size_bytes();
  if (size_bytes <= kSmallFileBytesMax && (!old.has_parts() || old.is_gone())) {
    std::vector<std::byte> bytes(size_bytes);
    OBJ_DO(input.copy_to(bytes, progress));
    batch_.push_back({old, std::move(each), &metadata, std::move(bytes)});
    batch_bytes_ += size_bytes + metadata.size();
    if (batch_.size() < kFolderBatchFiles && batch_bytes_ < kFolderBatchBytes) return {};
    return flush();
  }
  OBJ_DO(flush());
  const auto copy = [&](std::span<std::byte> data) { return input.copy_to(data, progress); };
  // Half of the arena leaves room for a replace.
  const bool is_lasting = may_have_parts(options_, global_);
  if (size_bytes <= (is_lasting ? arena_bytes_ / 2 : arena_bytes_))
    return put_alone(each, metadata, old, {old.object, 0, {.size_bytes = size_bytes}}, copy);
  if (is_lasting) return put_in_parts(std::move(each), metadata, old, size_bytes, copy);
  return std::unexpected(
      Failure{OBJ_EINVAL, "put " + path,
              "it is larger than the arena, and a file in parts can have no --cache, --ttl, "
              "--scope or OBJD_SCOPE"});
}

Outcome<void> FolderWriter::flush() {
  if (batch_.empty()) return {};
  batch_options_.resize(batch_.size());
  batch_data_.resize(batch_.size());
  entries_.clear();
  for (size_t i = 0; i < batch_.size(); i++) {
    SmallFile& file = batch_[i];
    batch_options_[i] = library_options(file.options);
    batch_data_[i] = {file.bytes.data(), file.bytes.size()};
    entries_.push_back({&file.old.object.id, &batch_data_[i], 1, file.metadata->data(),
                        file.metadata->size(), &batch_options_[i]});
  }
  statuses_.assign(batch_.size(), OBJ_ECANCELLED);
  versions_.assign(batch_.size(), 0);
  obj_client* const client = writer_.session().get();
  const int32_t timeout_ms =
      global_.timeout_ms.value_or(default_timeout_ms(options_, batch_bytes_));
  const auto begin = [&](obj_request** request) {
    return obj_put_many_versions_async(client, entries_.data(), entries_.size(), timeout_ms,
                                       statuses_.data(), versions_.data(), request);
  };
  const auto guard = [this] { return guard_(files()); };
  OBJ_DO(guard());
  Outcome<void> put = await_request(client, "", timeout_ms, begin, &written_.is_unknown, guard);
  for (size_t i = 0; i < batch_.size(); i++) {
    const StoredFile& old = batch_[i].old;
    if (statuses_[i] == OBJ_OK) {
      note(old, {old.object, versions_[i]});
    } else if (!put && put.error().what.empty()) {
      put.error().what = "put " + old.object.spelling;
    }
  }
  if (!put) return put;
  batch_.clear();
  batch_bytes_ = 0;
  return {};
}

Outcome<void> FolderWriter::put_in_parts(PutOptions options, const std::string& metadata,
                                         const StoredFile& old, uint64_t size_bytes,
                                         const ObjectWriter::Fill& copy) {
  const uint64_t part_bytes = std::min(kFilePartBytes, arena_bytes_ / 8);
  options.scope = std::string(kPartsScopePrefix) + random_object().spelling;
  StoredFile& file = written_.in_parts;
  file = {old.object, 0, {.size_bytes = size_bytes, .part_bytes = part_bytes}, options.scope};
  PutOptions part;
  part.scope = file.scope;
  part.replicas = options_.replicas;
  part.durable = options_.durable;
  for (uint64_t offset = 0; offset < size_bytes; offset += part_bytes) {
    part.object = ObjectName{file.object.spelling, file.part(offset / part_bytes).id};
    OBJ_DO(writer_.put(part, std::min(part_bytes, size_bytes - offset), "", copy, {}));
  }
  const auto describe = [&](std::span<std::byte> data) -> Outcome<void> {
    std::memcpy(data.data(), &file.manifest, data.size());
    return {};
  };
  return files().commit(file, [&] { return put_alone(options, metadata, old, file, describe); });
}

Outcome<void> FolderWriter::put_alone(const PutOptions& options, const std::string& metadata,
                                      const StoredFile& old, StoredFile file,
                                      const ObjectWriter::Fill& fill) {
  const uint64_t size_bytes = file.has_parts() ? sizeof(FileManifest) : file.manifest.size_bytes;
  const auto prepare = [&](std::span<std::byte> data) -> Outcome<void> {
    OBJ_DO(fill(data));
    return guard_(files());
  };
  Outcome<void> put =
      writer_.put(options, size_bytes, metadata, prepare, old.is_gone() ? StoredFile{} : old);
  written_.is_unknown = written_.is_unknown || writer_.is_unknown();
  if (const auto version = writer_.version()) {
    file.version = *version;
    note(old, std::move(file));
  }
  return put;
}

void FolderWriter::note(const StoredFile& old, StoredFile file) {
  if (old.is_gone()) written_.revived.push_back(old);
  (old.exists() ? written_.replaced : written_.added).push_back(std::move(file));
}

}  // namespace objctl
