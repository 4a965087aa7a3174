// SPDX-License-Identifier: Apache-2.0
// tools/objctl/io/output_file.hh -- a file that is there whole or not at all.
#pragma once

#include <sys/stat.h>

#include <string>

#include "tools/objctl/io/descriptor.hh"
#include "tools/objctl/io/failure.hh"

namespace objctl {

// Gives the file `fd` the owner and permissions of the file that it replaces, as far as this
// process may. It gets no reader whom `mode` excludes, and the executable bits of that.
void take_after(const struct stat& old, int fd, mode_t mode);

// Bytes go to a nameless file in the target's folder, which commit() puts in the target's place at
// once: readers see the old content or the new, and a process that is killed leaves nothing. Where
// the file system has no nameless files (O_TMPFILE) a named one beside the target serves, which
// SIGKILL can leave behind. A symbolic link is followed, owner and permissions of a file that
// is replaced are kept, and what is no regular file (a pipe, /dev/null), or a descriptor of ours
// (/dev/stdout), is written to directly.
class OutputFile {
 public:
  // "-" is standard output. `mode` is that of the stored file, or 0. OBJ_ESYSTEM.
  static Outcome<OutputFile> open(const std::string& path, mode_t mode = 0);
  OutputFile(OutputFile&& other) noexcept;
  OutputFile& operator=(OutputFile&&) = delete;
  // Without commit() nothing happened.
  ~OutputFile();

  // -1 after commit(), but for standard output.
  int fd() const { return file_.get(); }
  // `label`: for people.
  const std::string& label() const { return label_; }

  // `sync`: the bytes and the name are on disk on return.
  Outcome<void> commit(bool sync);

 private:
  OutputFile(Descriptor file, std::string label)
      : file_(std::move(file)), label_(std::move(label)) {}

  static Outcome<OutputFile> replace(const std::string& path, const std::string& label,
                                     mode_t mode);
  Outcome<void> open_named(mode_t mode);
  Outcome<void> give_name();
  Outcome<void> sync_folder() const;

  Descriptor file_;
  std::string label_;
  std::string target_;     // the path to appear at; empty: written directly
  std::string temporary_;  // name of the file until commit(); empty: it has none
};

}  // namespace objctl
