// SPDX-License-Identifier: Apache-2.0
// client/include/obj/obj.hh -- libobj for C++17: owning views, typed spans and exceptions.
//
// Each call does what the function of obj.h that it names does, and throws obj::Error where that
// returns a failure. Client::handle() leads to the rest of obj.h. Counts and offsets are elements
// of the call's type, not bytes. The header needs no library but libobj.
#pragma once

#include <obj/obj.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#if __cplusplus >= 202002L
#include <span>
#endif

namespace obj {
// Keeps these names apart from the library's own in a program that links it statically.
inline namespace v1 {

class Error : public std::runtime_error {
 public:
  Error(int status, const std::string& message, bool outcome_unknown = false)
      : std::runtime_error(message), status_(status), outcome_unknown_(outcome_unknown) {}

  int status() const noexcept { return status_; }  // enum obj_error
  // Whether the call may have taken effect, or may yet. Otherwise it has changed nothing.
  bool outcome_unknown() const noexcept { return outcome_unknown_; }

 private:
  int status_;
  bool outcome_unknown_;
};

// Throws unless a function of obj.h has returned OBJ_OK.
inline void check(int status) {
  if (status != OBJ_OK) throw Error(status, obj_last_error(), obj_outcome_unknown() != 0);
}

// Contiguous elements that something else owns. In C++20 it converts to std::span.
template <class T>
class Span {
 public:
  using element_type = T;
  using value_type = std::remove_cv_t<T>;

  constexpr Span() noexcept = default;
  constexpr Span(T* data, size_t size) noexcept : data_(data), size_(size) {}

  // Of an array, a vector, a View, another span and the like. The pointers to arrays keep a
  // container of derived objects out, whose elements have another size.
  template <class Range,
            class Element = std::remove_pointer_t<decltype(std::data(std::declval<Range&>()))>,
            class = std::enable_if_t<std::is_convertible_v<Element (*)[], T (*)[]>>>
  constexpr Span(Range& range) : Span(std::data(range), std::size(range)) {}
  // A const temporary would bind to the constructor above, and take its elements along.
  template <class Range, class = typename Range::is_owner>
  Span(const Range&& range) = delete;
  template <class Other, class = std::enable_if_t<std::is_convertible_v<Other (*)[], T (*)[]>>>
  constexpr Span(const Span<Other>& other) noexcept : Span(other.data(), other.size()) {}

  constexpr T* data() const noexcept { return data_; }
  constexpr size_t size() const noexcept { return size_; }
  constexpr size_t size_bytes() const noexcept { return size_ * sizeof(T); }
  constexpr bool empty() const noexcept { return size_ == 0; }
  constexpr T* begin() const noexcept { return data_; }
  constexpr T* end() const noexcept { return data_ + size_; }
  constexpr T& operator[](size_t index) const noexcept { return data_[index]; }

  // OBJ_ERANGE unless the part lies within this span.
  Span subspan(size_t first, size_t count) const {
    if (first > size_ || count > size_ - first) {
      throw Error(OBJ_ERANGE, std::to_string(count) + " elements from " + std::to_string(first) +
                                  " on do not lie within " + std::to_string(size_));
    }
    return {data_ + first, count};
  }

 private:
  T* data_ = nullptr;
  size_t size_ = 0;
};

// Made from any std::chrono::duration, and rounded up to milliseconds. A negative one does not
// wait, and one of more than 24 days has no limit.
class Timeout {
 public:
  template <class Rep, class Period>
  constexpr Timeout(std::chrono::duration<Rep, Period> span) noexcept {
    const double ms = std::chrono::duration<double, std::milli>(span).count();
    if (ms >= INT32_MAX) {
      ms_ = OBJ_FOREVER;
    } else if (ms > 0) {
      ms_ = static_cast<int32_t>(ms);
      if (ms_ < ms) ms_++;
    }
  }

  constexpr int32_t ms() const noexcept { return ms_; }  // as obj.h takes it

 private:
  int32_t ms_ = 0;
};

inline constexpr Timeout kForever = std::chrono::hours::max();
inline constexpr Timeout kDefaultTimeout = std::chrono::seconds(60);
// It covers the wait for a node that has died.
inline constexpr Timeout kDefaultPutTimeout = std::chrono::seconds(30);

// An object's id. One that is made from a name keeps it, and a put stores it with the object.
class Id {
 public:
  Id(const obj_id& id) noexcept : id_(id) {}
  Id(const char* name) : Id(std::string(name == nullptr ? "" : name)) {}
  Id(std::string_view name) : Id(std::string(name)) {}
  Id(std::string name) : name_(std::move(name)) {
    if (name_.empty() || name_.find('\0') != std::string::npos) {
      throw Error(OBJ_EINVAL, "an object's name must not be empty or have a zero byte");
    }
    obj_id_from_name(name_.c_str(), &id_);
  }

  static Id random() noexcept {
    obj_id id{};
    obj_id_random(&id);
    return id;
  }
  static Id from_hex(const std::string& text) {
    obj_id id{};
    check(obj_id_from_hex(text.c_str(), &id));
    return id;
  }

  const obj_id& raw() const noexcept { return id_; }
  const std::string& name() const noexcept { return name_; }  // empty: it has none
  std::string hex() const {
    char text[2 * OBJ_ID_BYTES + 1];
    obj_id_to_hex(&id_, text);
    return text;
  }

  friend bool operator==(const Id& left, const Id& right) noexcept {
    return left.bytes() == right.bytes();
  }
  friend bool operator!=(const Id& left, const Id& right) noexcept { return !(left == right); }
  friend bool operator<(const Id& left, const Id& right) noexcept {
    return left.bytes() < right.bytes();
  }

 private:
  std::string_view bytes() const noexcept {
    return {reinterpret_cast<const char*>(id_.bytes), OBJ_ID_BYTES};
  }

  obj_id id_{};
  std::string name_;
};

// See struct obj_put_options.
struct PutOptions {
  uint32_t flags = 0;                  // OBJ_PUT_...
  uint32_t replicas = 0;               // 0: one, or what a replace inherits
  std::chrono::milliseconds ttl{0};    // 0: none
  std::optional<std::string> scope{};  // not set: inherited, or $OBJD_SCOPE; empty: none
  std::string metadata{};              // any bytes
  Timeout timeout = kDefaultPutTimeout;
  std::optional<uint64_t> if_version{};  // set: it replaces only that version; 0: no object
};

// See struct obj_stream_options.
struct StreamOptions {
  uint32_t rank = 0;
  uint32_t ranks = 1;
  uint32_t depth = 4;
  uint32_t readers = 1;
  int32_t restart_wait_ms = 0;
};

namespace detail {

using Session = std::shared_ptr<obj_client>;

template <class T>
inline constexpr bool kIsElement = std::is_trivially_copyable_v<T> && alignof(T) <= 64;

template <class Range>
using ElementOf = std::remove_pointer_t<decltype(std::data(std::declval<Range&>()))>;

template <class T>
uint64_t bytes_of(uint64_t count) {
  static_assert(kIsElement<T>, "an element is trivially copyable, and aligned to at most 64");
  if (count > UINT64_MAX / sizeof(T)) {
    throw Error(OBJ_EINVAL, std::to_string(count) + " elements have more than 2^64 bytes");
  }
  return count * sizeof(T);
}

struct Registered {
  void* data;
  uint64_t data_bytes;
  int (*end)(obj_client*, void*);
};

inline void let_go(obj_client* client, obj_view* view) { obj_release(client, view); }
inline void let_go(obj_client* client, obj_buffer* draft) { obj_abort(client, draft); }
inline void let_go(obj_client* client, Registered* buffer) { buffer->end(client, buffer->data); }

// Elements that a session holds until it lets go of their Handle. It moves and is not copied.
template <class T, class Handle>
class Holder {
 public:
  using element_type = T;
  using value_type = std::remove_cv_t<T>;
  using is_owner = void;

  Holder() noexcept = default;
  Holder(const Holder&) = delete;
  Holder& operator=(const Holder&) = delete;
  Holder(Holder&& other) noexcept
      : session_(std::move(other.session_)), handle_(std::exchange(other.handle_, Handle{})) {}
  Holder& operator=(Holder&& other) noexcept {
    if (this == &other) return *this;
    reset();
    session_ = std::move(other.session_);
    handle_ = std::exchange(other.handle_, Handle{});
    return *this;
  }
  ~Holder() { reset(); }

  // Does now what the destructor would, and leaves this without elements.
  void reset() noexcept {
    if (session_) let_go(session_.get(), &handle_);
    forget();
  }

  // False after reset() or a move. True also for an object without data.
  explicit operator bool() const noexcept { return session_ != nullptr; }

  T* data() const noexcept { return static_cast<T*>(handle_.data); }
  size_t size() const noexcept { return handle_.data_bytes / sizeof(T); }
  size_t size_bytes() const noexcept { return handle_.data_bytes; }
  bool empty() const noexcept { return handle_.data_bytes == 0; }
  T* begin() const noexcept { return data(); }
  T* end() const noexcept { return data() + size(); }
  T& operator[](size_t index) const noexcept { return data()[index]; }

  // The span of a temporary would outlive its elements.
  Span<T> span() const& noexcept { return {data(), size()}; }
  Span<T> span() const&& = delete;

 protected:
  Holder(Session session, const Handle& handle) noexcept
      : session_(std::move(session)), handle_(handle) {}

  void forget() noexcept {
    session_.reset();
    handle_ = Handle{};
  }

  template <class Owner>
  void seal_with(int (*seal)(Owner*, Handle*), Owner* owner) {
    if (!*this) throw Error(OBJ_EINVAL, "the draft has been sealed, aborted or moved from");
    const int status = seal(owner, &handle_);
    if (status == OBJ_OK) return forget();
    const std::string message = obj_last_error();
    const bool is_unknown = obj_outcome_unknown() != 0;
    if (handle_.data == nullptr) forget();
    throw Error(status, message, is_unknown);
  }

  Session session_;
  Handle handle_{};
};

// The handle of one side of a stream, which keeps its session open. It moves and is not copied.
class StreamSide {
 public:
  StreamSide(const StreamSide&) = delete;
  StreamSide& operator=(const StreamSide&) = delete;
  StreamSide(StreamSide&&) noexcept = default;
  StreamSide& operator=(StreamSide&&) noexcept = default;
  ~StreamSide() = default;

  // For the functions of obj.h, but not for obj_stream_close().
  obj_stream* handle() const noexcept { return stream_.get(); }

 protected:
  StreamSide(const Session& session, obj_stream* stream)
      : session_(session),
        stream_(stream, [session](obj_stream* opened) { obj_stream_close(opened); }) {}

  Session session_;
  std::shared_ptr<obj_stream> stream_;
};

template <class Elements>
Elements whole(Elements view) {
  constexpr size_t kBytes = sizeof(typename Elements::value_type);
  if (view.size_bytes() % kBytes == 0) return view;
  throw Error(OBJ_EINVAL, "the object has " + std::to_string(view.size_bytes()) +
                              " bytes, which is no whole number of elements of " +
                              std::to_string(kBytes) + "; get it with the type of its put");
}

}  // namespace detail

class Client;
class StreamReader;
class StreamWriter;

// The read-only elements of a pinned object, in place. The destructor releases the pin.
template <class T = std::byte>
class View : public detail::Holder<const T, obj_view> {
 public:
  View() noexcept = default;

  std::string_view metadata() const noexcept {
    return {static_cast<const char*>(this->handle_.metadata), this->handle_.metadata_bytes};
  }

 private:
  static_assert(detail::kIsElement<T>,
                "an element is trivially copyable, and aligned to at most 64");
  friend class Client;
  friend class StreamReader;
  View(detail::Session session, const obj_view& view) noexcept
      : detail::Holder<const T, obj_view>(std::move(session), view) {}
};

// The writable elements of an object that nobody sees yet. The destructor aborts it.
template <class T = std::byte>
class Draft : public detail::Holder<T, obj_buffer> {
 public:
  Draft() noexcept = default;

  // obj_seal(). The draft has no elements afterwards, unless the error lets it be sealed again.
  void seal() { this->seal_with(obj_seal, this->session_.get()); }

 private:
  friend class Client;
  Draft(detail::Session session, const obj_buffer& buffer) noexcept
      : detail::Holder<T, obj_buffer>(std::move(session), buffer) {}
};

// Memory that remote ranges reach without a copy. The destructor frees or unregisters it.
template <class T = std::byte>
class RegisteredBuffer : public detail::Holder<T, detail::Registered> {
 public:
  RegisteredBuffer() noexcept = default;

 private:
  friend class Client;
  RegisteredBuffer(detail::Session session, const detail::Registered& buffer) noexcept
      : detail::Holder<T, detail::Registered>(std::move(session), buffer) {}
};

// An entry for Client::read_ranges(): fills `into` with the object's elements from `first` on.
// Lifetime: `into` must outlive that call.
template <class Range>
obj_range range(const Id& id, uint64_t first, Range&& into) {
  using T = detail::ElementOf<Range>;
  static_assert(!std::is_const_v<T>, "a read needs writable elements");
  obj_range entry{};
  entry.id = id.raw();
  entry.offset = detail::bytes_of<T>(first);
  entry.size_bytes = detail::bytes_of<T>(std::size(into));
  entry.buffer = std::data(into);
  return entry;
}

// A Draft of a stream's piece. It keeps its stream open. After an abort, the step can be put again.
template <class T = std::byte>
class StreamDraft : public detail::Holder<T, obj_buffer> {
 public:
  StreamDraft() noexcept = default;

  // obj_stream_seal().
  void seal() { this->seal_with(obj_stream_seal, stream_); }

 private:
  friend class StreamWriter;
  StreamDraft(const std::shared_ptr<obj_stream>& stream, obj_client* client,
              const obj_buffer& buffer) noexcept
      : detail::Holder<T, obj_buffer>(detail::Session(stream, client), buffer),
        stream_(stream.get()) {}

  obj_stream* stream_ = nullptr;
};

// One rank of a stream's writer. The destructor puts no end mark, so readers cannot take a run that
// an exception has cut short for a complete one.
// Threads: one at a time.
class StreamWriter : public detail::StreamSide {
 public:
  // obj_stream_put() of an array, a vector, a string, a span or the like.
  template <class Range, class T = detail::ElementOf<const Range>>
  void put(const Range& elements, Timeout timeout = kDefaultTimeout,
           std::string_view metadata = {}) {
    check(obj_stream_put(handle(), std::data(elements), detail::bytes_of<T>(std::size(elements)),
                         metadata.data(), metadata.size(), timeout.ms()));
  }
  // Without the text's final NUL.
  void put(const char* text, Timeout timeout = kDefaultTimeout, std::string_view metadata = {}) {
    put(std::string_view(text), timeout, metadata);
  }

  // obj_stream_create() for `count` elements, whose values are undefined.
  template <class T = std::byte>
  [[nodiscard]] StreamDraft<T> create(size_t count, Timeout timeout = kDefaultTimeout,
                                      std::string_view metadata = {}) {
    obj_buffer buffer{};
    check(obj_stream_create(handle(), detail::bytes_of<T>(count), metadata.size(), timeout.ms(),
                            &buffer));
    metadata.copy(static_cast<char*>(buffer.metadata), metadata.size());
    return {stream_, session_.get(), buffer};
  }

  // obj_stream_end().
  void end(Timeout timeout = kDefaultTimeout) { check(obj_stream_end(handle(), timeout.ms())); }

 private:
  friend class Client;
  StreamWriter(const detail::Session& session, obj_stream* stream) : StreamSide(session, stream) {}
};

// A reader of a stream. Its views may outlive it.
// Threads: one at a time.
class StreamReader : public detail::StreamSide {
 public:
  // obj_stream_next(). Empty at the end of the stream, which is OBJ_EEND.
  [[nodiscard]] std::optional<obj_step> next(Timeout timeout = kDefaultTimeout) {
    obj_step step{};
    const int status = obj_stream_next(handle(), timeout.ms(), &step);
    if (status == OBJ_EEND) return std::nullopt;
    check(status);
    return step;
  }

  // obj_stream_get(): a piece of the step that next() has returned.
  template <class T = std::byte>
  [[nodiscard]] View<T> get(uint32_t rank = 0, Timeout timeout = kDefaultTimeout) {
    obj_view view{};
    check(obj_stream_get(handle(), rank, timeout.ms(), &view));
    return detail::whole(View<T>(session_, view));
  }

 private:
  friend class Client;
  StreamReader(const detail::Session& session, obj_stream* stream) : StreamSide(session, stream) {}
};

// obj_step_id(): the id of a piece, for Client::get() or Client::read() on any node.
inline Id step_id(const obj_step& step, uint32_t rank) {
  obj_id id{};
  check(obj_step_id(&step, rank, &id));
  return id;
}

// A session with this node's objd.
// Lifetime: copies share the session. It closes with the last copy, view, draft, buffer or stream.
// Threads: all may call one client at once.
class Client {
 public:
  // obj_open(). Without a path it finds the daemon as that does, also the one of objrun.
  explicit Client(const std::string& socket_path = {}, const obj_open_options* options = nullptr) {
    obj_client* client = nullptr;
    check(obj_open(socket_path.empty() ? nullptr : socket_path.c_str(), options, &client));
    session_.reset(client, obj_close);
  }

  // For the functions of obj.h, but not for obj_close().
  obj_client* handle() const noexcept { return session_.get(); }

  // obj_put_with() of an array, a vector, a string, a span or the like.
  template <class Range, class T = detail::ElementOf<const Range>>
  void put(const Id& id, const Range& elements, const PutOptions& options = {}) const {
    const obj_put_options raw = raw_options(id, options);
    check(obj_put_with(handle(), &id.raw(), std::data(elements),
                       detail::bytes_of<T>(std::size(elements)), options.metadata.data(),
                       options.metadata.size(), options.timeout.ms(), &raw));
  }
  // Without the text's final NUL.
  void put(const Id& id, const char* text, const PutOptions& options = {}) const {
    put(id, std::string_view(text), options);
  }

  // obj_create_with() for `count` elements, whose values are undefined.
  template <class T = std::byte>
  [[nodiscard]] Draft<T> create(const Id& id, size_t count, const PutOptions& options = {}) const {
    const obj_put_options raw = raw_options(id, options);
    obj_buffer buffer{};
    check(obj_create_with(handle(), &id.raw(), detail::bytes_of<T>(count), options.metadata.size(),
                          options.timeout.ms(), &raw, &buffer));
    options.metadata.copy(static_cast<char*>(buffer.metadata), options.metadata.size());
    return {session_, buffer};
  }

  // obj_get(). Each get throws OBJ_EINVAL if the object is not a whole number of elements.
  template <class T = std::byte>
  [[nodiscard]] View<T> get(const Id& id, Timeout timeout = kDefaultTimeout) const {
    obj_view view{};
    check(obj_get(handle(), &id.raw(), timeout.ms(), &view));
    return detail::whole(View<T>(session_, view));
  }

  // obj_get_by_ticket().
  template <class T = std::byte>
  [[nodiscard]] View<T> get(const obj_ticket& ticket, Timeout timeout = kDefaultTimeout) const {
    obj_view view{};
    check(obj_get_by_ticket(handle(), &ticket, timeout.ms(), 0, &view));
    return detail::whole(View<T>(session_, view));
  }

  // obj_get_with() and OBJ_GET_IF_EXISTS. Empty if no node has the object.
  template <class T = std::byte>
  [[nodiscard]] std::optional<View<T>> get_if_exists(const Id& id,
                                                     Timeout timeout = kDefaultTimeout) const {
    obj_view view{};
    const int status = obj_get_with(handle(), &id.raw(), timeout.ms(), OBJ_GET_IF_EXISTS, &view);
    if (status == OBJ_ENOTFOUND) return std::nullopt;
    check(status);
    return detail::whole(View<T>(session_, view));
  }

  // obj_get_versioned(): a view, and the version of its bytes. `flags`: OBJ_GET_IF_EXISTS, or 0.
  template <class T = std::byte>
  [[nodiscard]] std::pair<View<T>, uint64_t> get_versioned(const Id& id,
                                                           Timeout timeout = kDefaultTimeout,
                                                           uint32_t flags = 0) const {
    obj_view view{};
    uint64_t number = 0;
    check(obj_get_versioned(handle(), &id.raw(), timeout.ms(), flags, &view, &number));
    return {detail::whole(View<T>(session_, view)), number};
  }

  // obj_get_newer(): a view, and its version, which is above `after`.
  template <class T = std::byte>
  [[nodiscard]] std::pair<View<T>, uint64_t> get_newer(const Id& id, uint64_t after,
                                                       Timeout timeout = kDefaultTimeout) const {
    obj_view view{};
    uint64_t number = 0;
    check(obj_get_newer(handle(), &id.raw(), after, timeout.ms(), &view, &number));
    return {detail::whole(View<T>(session_, view)), number};
  }

  // obj_get_many(): all of the objects, or an exception and no pin.
  template <class T = std::byte>
  [[nodiscard]] std::vector<View<T>> get_many(const std::vector<Id>& ids,
                                              Timeout timeout = kDefaultTimeout) const {
    std::vector<obj_view> raw(ids.size());
    std::vector<int> statuses(ids.size(), OBJ_EINVAL);
    std::vector<View<T>> views;
    views.reserve(ids.size());  // nothing may throw while a pin has no owner
    const int status = obj_get_many(handle(), raw_ids(ids).data(), ids.size(), timeout.ms(),
                                    raw.data(), statuses.data());
    for (size_t i = 0; i < ids.size(); i++) {
      if (statuses[i] == OBJ_OK) views.push_back(View<T>(session_, raw[i]));
    }
    check(status);
    for (View<T>& view : views) view = detail::whole(std::move(view));
    return views;
  }

  // obj_read_ranges() of one range: fills `into` with the object's elements from `first` on.
  template <class Range>
  void read(const Id& id, uint64_t first, Range&& into, Timeout timeout = kDefaultTimeout) const {
    obj_range entry = range(id, first, into);
    read_ranges({&entry, 1}, timeout);
  }

  // obj_read_ranges(). After an exception each entry's status says whether it was read.
  void read_ranges(Span<obj_range> ranges, Timeout timeout = kDefaultTimeout) const {
    check(obj_read_ranges(handle(), ranges.data(), ranges.size(), timeout.ms(), nullptr));
  }

  // The same, but all objects must have this version. Otherwise the status is OBJ_EEXISTS.
  void read_version(Span<obj_range> ranges, uint64_t version,
                    Timeout timeout = kDefaultTimeout) const {
    const std::vector<uint64_t> versions(ranges.size(), version != 0 ? version : UINT64_MAX);
    obj_range_options options = OBJ_RANGE_OPTIONS_INIT;
    options.if_versions = versions.data();
    check(obj_read_ranges(handle(), ranges.data(), ranges.size(), timeout.ms(), &options));
  }

  // obj_lookup_versions() of one object. 0: no node has it. A lost object throws OBJ_ELOST.
  [[nodiscard]] uint64_t version(const Id& id, Timeout timeout = kDefaultTimeout) const {
    obj_presence found{};
    uint64_t number = 0;
    check(obj_lookup_versions(handle(), &id.raw(), 1, timeout.ms(), &found, &number));
    if (found.status == OBJ_ELOST) {
      throw Error(OBJ_ELOST, "object " + id.hex() + " was lost: put it again, or delete it");
    }
    return number;
  }

  // obj_alloc() for `count` elements, whose bytes are zero.
  template <class T = std::byte>
  [[nodiscard]] RegisteredBuffer<T> alloc(size_t count) const {
    detail::Registered buffer{nullptr, detail::bytes_of<T>(count), obj_free};
    check(obj_alloc(handle(), buffer.data_bytes, &buffer.data));
    return {session_, buffer};
  }

  // obj_register() of `count` elements, which map the file from `offset_bytes` on.
  // Lifetime: the mapping must outlive the result.
  template <class T>
  [[nodiscard]] RegisteredBuffer<T> register_buffer(T* memory, size_t count, int fd,
                                                    uint64_t offset_bytes = 0) const {
    const detail::Registered buffer{memory, detail::bytes_of<T>(count), obj_unregister};
    check(obj_register(handle(), memory, buffer.data_bytes, fd, offset_bytes));
    return {session_, buffer};
  }

  // obj_prefetch().
  void prefetch(const std::vector<Id>& ids, Timeout wanted_for = kDefaultTimeout) const {
    check(obj_prefetch(handle(), raw_ids(ids).data(), ids.size(), wanted_for.ms()));
  }

  // obj_ticket_ahead().
  [[nodiscard]] obj_ticket ticket_ahead(const Id& id, const obj_ticket* beside = nullptr) const {
    obj_ticket made{};
    check(obj_ticket_ahead(handle(), &id.raw(), beside, &made));
    return made;
  }

  // obj_ticket_make().
  [[nodiscard]] obj_ticket ticket(const Id& id) const {
    obj_ticket made{};
    check(obj_ticket_make(handle(), &id.raw(), &made));
    return made;
  }

  // obj_contains(): whether this node has the object.
  [[nodiscard]] bool contains(const Id& id) const {
    int is_present = 0;
    check(obj_contains(handle(), &id.raw(), &is_present));
    return is_present != 0;
  }

  // obj_delete().
  void remove(const Id& id) const { check(obj_delete(handle(), &id.raw())); }

  // obj_stream_open_writer().
  [[nodiscard]] StreamWriter stream_writer(const std::string& name,
                                           const StreamOptions& options = {},
                                           Timeout timeout = kDefaultTimeout) const {
    obj_stream_options raw = OBJ_STREAM_OPTIONS_INIT;
    raw.rank = options.rank;
    raw.ranks = options.ranks;
    raw.depth = options.depth;
    raw.readers = options.readers;
    raw.restart_wait_ms = options.restart_wait_ms;
    obj_stream* stream = nullptr;
    check(obj_stream_open_writer(handle(), stream_name(name), &raw, timeout.ms(), &stream));
    return {session_, stream};
  }

  // obj_stream_open_reader().
  [[nodiscard]] StreamReader stream_reader(const std::string& name,
                                           Timeout timeout = kDefaultTimeout) const {
    obj_stream* stream = nullptr;
    check(obj_stream_open_reader(handle(), stream_name(name), nullptr, timeout.ms(), &stream));
    return {session_, stream};
  }

 private:
  static const char* stream_name(const std::string& name) {
    if (name.find('\0') == std::string::npos) return name.c_str();
    throw Error(OBJ_EINVAL, "a stream's name must not have a zero byte");
  }

  static obj_put_options raw_options(const Id& id, const PutOptions& options) {
    obj_put_options raw = OBJ_PUT_OPTIONS_INIT;
    raw.flags = options.flags | (options.if_version ? OBJ_PUT_IF_VERSION : 0);
    raw.if_version = options.if_version.value_or(0);
    raw.replicas = options.replicas;
    raw.ttl_ms = static_cast<uint64_t>(options.ttl.count());  // a negative one is above the limit
    if (!id.name().empty()) raw.name = id.name().c_str();
    if (options.scope) raw.scope = options.scope->c_str();
    return raw;
  }

  static std::vector<obj_id> raw_ids(const std::vector<Id>& ids) {
    std::vector<obj_id> raw;
    raw.reserve(ids.size());
    for (const Id& id : ids) raw.push_back(id.raw());
    return raw;
  }

  detail::Session session_;
};

}  // namespace v1
}  // namespace obj

#if __cplusplus >= 202002L
template <class T>
inline constexpr bool std::ranges::enable_borrowed_range<obj::Span<T>> = true;
#endif
