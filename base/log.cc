// SPDX-License-Identifier: Apache-2.0
#include "base/log.hh"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <deque>
#include <filesystem>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>

#include "base/clock.hh"
#include "base/log_limit.hh"
#include "base/os/unique_fd.hh"
#include "base/utf8.hh"

namespace obj::log {
namespace {

constexpr size_t kValueBytesMax = 4096;
constexpr size_t kQueueBytesMax = size_t{1} << 20;
// Only errors may use this much more, so that the line that explains an exit is not dropped.
constexpr size_t kErrorReserveBytes = size_t{64} << 10;
// A caller that finds the writer idle waits so long at most. Its line is then out before what
// follows from the event, be that an answer or a crash.
constexpr std::chrono::milliseconds kHandOff{2};
// A write that has taken so long has a stalled reader. A flush waits no longer either.
constexpr uint64_t kStalledNs = 1'000'000'000;
// How often the writer looks for events that have fallen silent with lines left out.
constexpr uint64_t kSettleNs = 10'000'000'000;

// Relaxed: it publishes nothing.
std::atomic<Level> least_level{Level::kInfo};

// systemd names the stream that leads to its journal as "device:inode".
bool is_stderr_the_journal() {
  const char* const stream = std::getenv("JOURNAL_STREAM");
  struct stat status{};
  return stream != nullptr && ::fstat(STDERR_FILENO, &status) == 0 &&
         std::to_string(status.st_dev) + ":" + std::to_string(status.st_ino) == stream;
}

std::string time_text() {
  timespec now{};
  ::clock_gettime(CLOCK_REALTIME, &now);
  std::tm parts{};
  ::gmtime_r(&now.tv_sec, &parts);
  std::array<char, 32> text{};
  std::strftime(text.data(), text.size(), "%Y-%m-%dT%H:%M:%S.", &parts);
  return text.data() + std::to_string(1000 + now.tv_nsec / 1'000'000).substr(1) + 'Z';
}

void append_field(std::string& line, const Field& field) {
  const std::string value = escaped_text(field.value, kValueBytesMax, "\"\\");
  const bool is_plain = !value.empty() && value.find_first_of(" =\\") == std::string::npos;
  const char* const quote = is_plain ? "" : "\"";
  line.append(" ").append(field.key).append("=").append(quote).append(value).append(quote);
}

std::string error_text(const Error& error) {
  std::string text = to_string(error.code);
  if (error.system_errno != 0) {
    char reason[128];
    text += ", errno " + std::to_string(error.system_errno) + " (" +
            ::strerror_r(error.system_errno, reason, sizeof reason) + ")";
  }
  if (*error.where != '\0') text += std::string(" in ") + error.where;
  return text;
}

struct Line {
  std::shared_ptr<const UniqueFd> file;  // null: standard error
  std::string text;

  // Blocks. A line that the file refuses is lost, since there is nobody to tell.
  void write_out() const {
    pollfd target{file ? file->get() : STDERR_FILENO, POLLOUT, 0};
    for (std::string_view rest = text; !rest.empty();) {
      const ssize_t written = ::write(target.fd, rest.data(), rest.size());
      if (written > 0) {
        rest.remove_prefix(static_cast<size_t>(written));
      } else if (written < 0 && (errno == EAGAIN || errno == EINTR)) {
        ::poll(&target, 1, -1);
      } else {
        return;
      }
    }
  }
};

class Output {
 public:
  // It is never destroyed, because threads may log while the process ends.
  static Output& get() {
    static auto* const the_output = new Output;
    return *the_output;
  }

  void set_file(UniqueFd file) {
    auto previous = std::make_shared<const UniqueFd>(std::move(file));
    const std::scoped_lock lock(mutex_);
    tell_left_out(kForeverNs);  // a new file begins with full allowances
    file_.swap(previous);
  }

  void start_writer() {
    const std::scoped_lock lock(mutex_);
    if (std::exchange(has_writer_, true)) return;
    // The thread takes no signals: those are the main loop's.
    sigset_t all;
    sigset_t before;
    ::sigfillset(&all);
    ::pthread_sigmask(SIG_SETMASK, &all, &before);
    std::thread([this] { run_writer(); }).detach();
    ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
    std::atexit(log::flush);
  }

  void add(Level level, std::string_view event, Fields fields, std::string_view subject,
           bool is_reminder) {
    std::unique_lock lock(mutex_);
    if (level == Level::kDebug) return emit(level, event, fields);
    const auto left_out = limit_.admit(event, subject, is_reminder, monotonic_ns());
    if (!left_out) return;
    const bool was_idle = queue_.empty();
    emit(level, event, fields, *left_out);
    if (was_idle) drained_.wait_for(lock, kHandOff, [this] { return queue_.empty(); });
  }

  void flush() {
    std::unique_lock lock(mutex_);
    tell_left_out(kForeverNs);
    const uint64_t waited_ns = std::min(monotonic_ns() - progress_ns_, kStalledNs);
    drained_.wait_for(lock, std::chrono::nanoseconds(kStalledNs - waited_ns),
                      [this] { return queue_.empty(); });
  }

 private:
  // The functions below need the mutex.
  void emit(Level level, std::string_view event, Fields fields, uint64_t left_out = 0) {
    constexpr std::array kNames{" debug", " info", " warning", " error"};
    // The journal takes a line's priority from this prefix, and removes it. See sd-daemon(3).
    constexpr std::array kPriorities{"<7>", "<6>", "<4>", "<3>"};
    const auto index = static_cast<size_t>(level);
    Line line{file_, file_ == nullptr && is_journal_ ? kPriorities[index] : ""};
    line.text.append(time_text()).append(kNames[index]).append(" event=").append(event);
    for (const Field& field : fields) append_field(line.text, field);
    if (left_out > 0) append_field(line.text, {"left_out", left_out});
    line.text += '\n';
    if (!has_writer_) return line.write_out();
    if (queued_bytes_ >= kQueueBytesMax + (level == Level::kError ? kErrorReserveBytes : 0)) {
      dropped_ += 1 + left_out;
      return;
    }
    if (queue_.empty()) progress_ns_ = monotonic_ns();
    queued_bytes_ += line.text.size();
    queue_.push_back(std::move(line));
    filled_.notify_one();
  }

  void tell_left_out(uint64_t time_ns) {
    for (const auto& [event, lines] : limit_.settle(time_ns)) {
      emit(std::max(Level::kInfo, least_level.load()), "lines_left_out",
           {{"of", event}, {"lines", lines}});
    }
  }

  void wait_for_lines(std::unique_lock<std::mutex>& lock) {
    drained_.notify_all();
    if (limit_.is_settled()) return filled_.wait(lock);
    filled_.wait_for(lock, std::chrono::nanoseconds(kSettleNs));
    const uint64_t now_ns = monotonic_ns();
    if (now_ns < settled_ns_ + kSettleNs) return;
    settled_ns_ = now_ns;
    tell_left_out(now_ns - kSettleNs);
  }

  // A line stays in the queue until it is written.
  void run_writer() {
    std::unique_lock lock(mutex_);
    for (;;) {
      while (queue_.empty()) wait_for_lines(lock);
      queued_bytes_ -= queue_.front().text.size();
      {
        const Line line = std::move(queue_.front());
        lock.unlock();
        line.write_out();
      }
      lock.lock();
      queue_.pop_front();
      progress_ns_ = monotonic_ns();
      if (!queue_.empty() || dropped_ == 0) continue;
      emit(Level::kWarn, "lines_dropped",
           {{"lines", std::exchange(dropped_, 0)}, {"cause", "the log's reader did not keep up"}});
    }
  }

  const bool is_journal_ = is_stderr_the_journal();

  std::mutex mutex_;  // for all below; a writer thread never holds it during I/O
  std::condition_variable filled_;
  std::condition_variable drained_;
  std::shared_ptr<const UniqueFd> file_;  // null: standard error
  LineLimit limit_;
  bool has_writer_ = false;
  std::deque<Line> queue_;
  size_t queued_bytes_ = 0;
  uint64_t dropped_ = 0;
  uint64_t progress_ns_ = 0;  // when the writer began with the first line of the queue
  uint64_t settled_ns_ = 0;
};

bool is_wanted(Level level) { return level >= least_level.load(std::memory_order_relaxed); }

}  // namespace

Field::Field(std::string_view name, const Error& error) : key(name), value(error_text(error)) {}

bool open(Level least, const std::string& path) {
  set_level(least);
  if (path.empty()) return true;
  std::error_code ignored;
  // Whatever the umask says, only the owner may write them, since the socket may lie there too.
  std::filesystem::path folder;
  for (const std::filesystem::path& part : std::filesystem::path(path).parent_path()) {
    ::mkdir((folder /= part).c_str(), 0755);
  }
  // A named pipe that is opened for writing alone would wait for its reader.
  const int access = std::filesystem::is_fifo(path, ignored) ? O_RDWR : O_WRONLY;
  UniqueFd file(::open(path.c_str(), access | O_APPEND | O_CREAT | O_CLOEXEC, 0600));
  if (file.get() < 0) return false;
  Output::get().set_file(std::move(file));
  return true;
}

void set_level(Level least) { least_level.store(least, std::memory_order_relaxed); }

void write_in_background() { Output::get().start_writer(); }

void flush() { Output::get().flush(); }

void write(Level level, std::string_view event, Fields fields, std::string_view subject) {
  if (is_wanted(level)) Output::get().add(level, event, fields, subject, false);
}

void remind(Level level, std::string_view event, Fields fields, std::string_view cause) {
  if (is_wanted(level)) Output::get().add(level, event, fields, cause, true);
}

}  // namespace obj::log
