// SPDX-License-Identifier: Apache-2.0
#include "base/log.hh"

#include <spdlog/pattern_formatter.h>
#include <spdlog/sinks/basic_file_sink.h>
#include <spdlog/sinks/dist_sink.h>
#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>

#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <vector>

namespace obj::log {
namespace {

spdlog::level::level_enum spdlog_level(Level level) {
  switch (level) {
    case Level::kDebug: return spdlog::level::debug;
    case Level::kInfo: return spdlog::level::info;
    case Level::kWarn: return spdlog::level::warn;
    case Level::kError: return spdlog::level::err;
  }
  return spdlog::level::err;
}

// systemd names the stream that leads to its journal as "device:inode".
bool is_stderr_the_journal() {
  const char* const stream = std::getenv("JOURNAL_STREAM");
  struct stat status{};
  return stream != nullptr && ::fstat(STDERR_FILENO, &status) == 0 &&
         std::to_string(status.st_dev) + ":" + std::to_string(status.st_ino) == stream;
}

// The journal takes a line's priority from this prefix, and removes it. See sd-daemon(3).
class PriorityPrefix : public spdlog::custom_flag_formatter {
 public:
  void format(const spdlog::details::log_msg& line, const std::tm& /*time*/,
              spdlog::memory_buf_t& out) override {
    constexpr std::string_view kByLevel = "7764322";
    const std::array prefix{'<', kByLevel.at(static_cast<size_t>(line.level)), '>'};
    out.append(prefix.data(), prefix.data() + prefix.size());
  }
  std::unique_ptr<custom_flag_formatter> clone() const override {
    return std::make_unique<PriorityPrefix>();
  }
};

spdlog::sink_ptr with_our_format(spdlog::sink_ptr sink, bool is_journal = false) {
  auto formatter = std::make_unique<spdlog::pattern_formatter>(spdlog::pattern_time_type::utc);
  formatter->add_flag<PriorityPrefix>('*').set_pattern(std::string(is_journal ? "%*" : "") +
                                                       "%Y-%m-%dT%H:%M:%S.%eZ %l %v");
  sink->set_formatter(std::move(formatter));
  return sink;
}

// Holds the one sink that lines go to. Other threads log while a file is opened anew, so that is
// what changes, and the logger stays.
const std::shared_ptr<spdlog::sinks::dist_sink_mt>& destination() {
  static const auto the_destination =
      std::make_shared<spdlog::sinks::dist_sink_mt>(std::vector<spdlog::sink_ptr>{with_our_format(
          std::make_shared<spdlog::sinks::stderr_sink_mt>(), is_stderr_the_journal())});
  return the_destination;
}

spdlog::logger& logger() {
  static const auto the_logger = [] {
    auto made = std::make_shared<spdlog::logger>("objd", destination());
    made->flush_on(spdlog::level::info);
    return made;
  }();
  return *the_logger;
}

bool is_plain(std::string_view text) {
  if (text.empty()) return false;
  for (const char c : text) {
    if (c <= ' ' || c == '"' || c == '\\' || c == '=' || c == 0x7f) return false;
  }
  return true;
}

void append_value(std::string& line, std::string_view text) {
  if (is_plain(text)) {
    line += text;
    return;
  }
  line += '"';
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (c == '"' || c == '\\') {
      line += '\\';
      line += c;
    } else if (byte < ' ' || byte == 0x7f) {
      char escaped[8];
      std::snprintf(escaped, sizeof escaped, "\\x%02x", byte);
      line += escaped;
    } else {
      line += c;
    }
  }
  line += '"';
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

}  // namespace

Field::Field(std::string_view name, const Error& error) : key(name), value(error_text(error)) {}

bool open(Level least, const std::string& path) {
  bool opened = true;
  if (!path.empty()) {
    // spdlog reports a file that it cannot open by throwing; that ends here.
    try {
      destination()->set_sinks(
          {with_our_format(std::make_shared<spdlog::sinks::basic_file_sink_mt>(path))});
    } catch (const spdlog::spdlog_ex&) {
      opened = false;
    }
  }
  logger().set_level(spdlog_level(least));
  return opened;
}

void set_level(Level least) { logger().set_level(spdlog_level(least)); }

void write(Level level, std::string_view event, Fields fields) {
  if (!logger().should_log(spdlog_level(level))) return;
  std::string line = "event=";
  line += event;
  for (const Field& field : fields) {
    line += ' ';
    line += field.key;
    line += '=';
    append_value(line, field.value);
  }
  logger().log(spdlog_level(level), line);
}

}  // namespace obj::log
