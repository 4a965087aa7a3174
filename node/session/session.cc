// SPDX-License-Identifier: Apache-2.0
#include "node/session/session.hh"

#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <utility>
#include <cerrno>
#include <cstring>

#include "base/check.hh"
#include "base/os/memory_file.hh"
#include "client/session/hello.hh"
#include "store/shared/pin_cell.hh"

namespace obj {
namespace {

using session::Completion;
using session::Layout;
using session::Request;
using session::RequestOp;

Result<UniqueFd> create_bell_to_daemon() {
  UniqueFd bell(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  if (bell.get() < 0) return std::unexpected(Error{ErrorCode::kSystem, errno, "eventfd"});
  return bell;
}

struct BellToClient {
  UniqueFd bell;
  UniqueFd rope;
};

// A socket of which only we have the other end, and on which nothing comes our way. An eventfd
// would be one open file for both sides: a client could take O_NONBLOCK from it and fill it, and
// our next ring would block for ever. A pipe has a lock that its reader holds while it copies, for
// as long as a page fault of its own making takes.
Result<BellToClient> create_bell_to_client() {
  int ends[2];
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends) != 0) {
    return std::unexpected(Error{ErrorCode::kSystem, errno, "socketpair"});
  }
  BellToClient to_client{UniqueFd(ends[0]), UniqueFd(ends[1])};
  constexpr int kFewBytes = 1;  // the kernel takes what it needs for some rings
  ::setsockopt(to_client.rope.get(), SOL_SOCKET, SO_SNDBUF, &kFewBytes, sizeof kFewBytes);
  if (::shutdown(to_client.rope.get(), SHUT_RD) != 0) {
    return std::unexpected(Error{ErrorCode::kSystem, errno, "shutdown"});
  }
  return to_client;
}

std::unexpected<Error> breach(const char* what) {
  return std::unexpected(Error{ErrorCode::kInvalid, 0, what});
}

}  // namespace

Result<Session> Session::create(SessionId id, Peer peer, const Layout& layout) {
  OBJ_TRY(UniqueFd file,
          create_memory_file("objd-session", layout.segment_bytes, PageSize::kSystem));
  OBJ_TRY(Mapping segment,
          Mapping::map(file.get(), layout.segment_bytes, Mapping::Access::kReadWrite,
                       page_bytes(PageSize::kSystem)));
  OBJ_TRY(UniqueFd bell_to_daemon, create_bell_to_daemon());
  OBJ_TRY(BellToClient to_client, create_bell_to_client());
  return Session(id, std::move(peer), layout, std::move(file), std::move(segment),
                 std::move(bell_to_daemon), std::move(to_client.bell), std::move(to_client.rope));
}

Result<Session> Session::adopt(SessionId id, Peer peer, const Layout& layout, Files files,
                               uint32_t details_written) {
  OBJ_TRY(Mapping segment,
          Mapping::map(files.segment.get(), layout.segment_bytes, Mapping::Access::kReadWrite,
                       page_bytes(PageSize::kSystem)));
  Session session(id, std::move(peer), layout, std::move(files.segment), std::move(segment),
                  std::move(files.bell_to_daemon), UniqueFd(-1),
                  std::move(files.bell_to_client_rope));
  session.details_written_ = details_written;
  std::vector<uint32_t> counted;  // by the predecessor
  session.collect_touches(counted, 0);
  ClientReads earlier;
  session.collect_reads(earlier);
  return session;
}

// The rings begin where the segment says. Any position is as safe as 0.
Session::Session(SessionId id, Peer peer, const Layout& layout, UniqueFd segment_file,
                 Mapping segment, UniqueFd bell_to_daemon, UniqueFd bell_to_client,
                 UniqueFd bell_to_client_rope)
    : id_(id),
      peer_(std::move(peer)),
      layout_(layout),
      segment_file_(std::move(segment_file)),
      segment_(std::make_shared<const Mapping>(std::move(segment))),
      bell_to_daemon_(std::move(bell_to_daemon)),
      bell_to_client_(std::move(bell_to_client)),
      bell_to_client_rope_(std::move(bell_to_client_rope)),
      header_(at<session::SegmentHeader>(0)),
      range_lanes_(segment_, at<session::RangeLane>(layout.ranges_offset)),
      requests_(header_->requests, {at<Request>(layout.requests_offset), layout.request_slots},
                header_->requests.head.load()),
      completions_(header_->completions,
                   {at<Completion>(layout.completions_offset), layout.requests_max},
                   header_->completions.tail.load()),
      tag_is_open_(layout.requests_max, 0),
      by_tag_(std::make_unique_for_overwrite<OpenRequest[]>(layout.requests_max)) {}

std::span<const std::byte> Session::staging() const {
  return segment_->bytes().subspan(layout_.staging_offset,
                                   uint64_t{layout_.staging_blocks} * session::kStagingBlockBytes);
}

[[gnu::flatten]] Result<Request> Session::take_request(uint64_t now_ns) {
  const Request request = requests_.take();
  if (request.op == RequestOp::kCancel) return request;  // its tag opens nothing
  if (const auto opened = open(request, now_ns); !opened) return std::unexpected(opened.error());
  return request;
}

Result<void> Session::open(const Request& request, uint64_t taken_ns) {
  if (request.tag >= layout_.requests_max) return breach("tag");
  if (tag_is_open_[request.tag] != 0) return breach("tag already in flight");
  OBJ_TRY(const uint32_t room, completions_.room());
  // Every open operation ends with one completion, so room for all of them is room for good.
  if (open_count_ >= room) return breach("more operations in flight than requests_max");
  tag_is_open_[request.tag] = 1;
  by_tag_[request.tag] = {request, taken_ns, taken_++};
  open_count_++;
  return {};
}

std::vector<Session::OpenRequest> Session::open_requests() const {
  std::vector<OpenRequest> all;
  for (uint32_t tag = 0; all.size() < open_count_; tag++) {
    if (tag_is_open_[tag] != 0) all.push_back(by_tag_[tag]);
  }
  std::ranges::sort(all, {}, &OpenRequest::number);
  return all;
}

Result<void> Session::push(const Completion& completion, const std::string& detail) {
  OBJ_CHECK(tag_is_open_[completion.tag] != 0);
  OBJ_TRY(const uint32_t room, completions_.room());
  // Room only shrinks if the client moved its position backwards.
  if (room == 0) return breach("completion ring moved backwards");
  tag_is_open_[completion.tag] = 0;
  open_count_--;
  if (detail.empty()) {
    completions_.push(completion);
  } else {
    Completion with_detail = completion;
    with_detail.detail = store_detail(detail);
    completions_.push(with_detail);
  }
  return {};
}

void Session::publish_completions() {
  completions_.publish();
  const uint32_t sleeps = header_->client_sleeps.load(std::memory_order_seq_cst);
  if (sleeps == session::kClientAwake) return;
  if (sleeps == session::kClientSleepsOnRing) return completions_.wake();
  // EAGAIN: it is full, so it rings already.
  [[maybe_unused]] const ssize_t sent =
      ::send(bell_to_client_rope_.get(), "", 1, MSG_DONTWAIT | MSG_NOSIGNAL);
}

// A batch may fail many times for one cause, and must not overwrite the text of its first failure.
uint32_t Session::store_detail(const std::string& text) {
  if (text == last_detail_) return details_written_;
  last_detail_ = text;
  details_written_++;
  if (details_written_ == 0) details_written_++;  // 0 means "no text"
  const uint32_t index = details_written_ % session::kDetailSlots;
  auto& slot = at<session::DetailSlot>(layout_.details_offset)[index];
  slot.number.store(0, std::memory_order_release);
  const size_t length = std::min(text.size(), sizeof slot.text - 1);
  std::memcpy(slot.text, text.data(), length);
  slot.text[length] = '\0';
  // Release; pairs with the acquire in the client, which then reads the text.
  slot.number.store(details_written_, std::memory_order_release);
  return details_written_;
}

void Session::set_results(uint32_t tag, std::span<const std::byte> results) {
  OBJ_CHECK(tag < layout_.requests_max && results.size() <= session::kOptionsBlockBytes);
  const uint64_t offset = layout_.options_offset + uint64_t{tag} * session::kOptionsBlockBytes;
  std::memcpy(at<std::byte>(offset), results.data(), results.size());
}

void Session::set_pin(uint32_t pin_cell, ObjectRef ref) {
  OBJ_CHECK(pin_cell < layout_.pins_max);
  // Only this thread evicts, so whatever scan comes next sees it.
  at<PinCell>(layout_.pins_offset)[pin_cell].store(make_pin(ref.slot, ref.generation),
                                                   std::memory_order_seq_cst);
}

void Session::collect_pins(uint32_t slot_count, std::vector<HeldPin>& pins) const {
  const uint32_t used =
      std::min(header_->pin_cells_used.load(std::memory_order_seq_cst), layout_.pins_max);
  const auto* const cells = at<const PinCell>(layout_.pins_offset);
  for (uint32_t i = 0; i < used; i++) {
    const uint64_t word = cells[i].load(std::memory_order_seq_cst);
    // A low half of 0 wraps to the largest slot, which is none.
    if (pin_slot(word) < slot_count) pins.push_back({word, id_});
  }
}

void Session::collect_reads(ClientReads& totals) {
  const auto* const lanes = at<const session::TouchLane>(layout_.touches_offset);
  for (uint32_t i = 0; i < session::kTouchLanes; i++) read_tallies_[i].collect(lanes[i], totals);
}

uint32_t Session::collect_touches(std::vector<uint32_t>& slots, uint32_t extra_max) {
  using session::kTouchesPerLane;
  using session::kTouchesPerRing;
  const auto* const lanes = at<const session::TouchLane>(layout_.touches_offset);
  const auto* const rings = at<const session::TouchRing>(layout_.touch_rings_offset);
  uint32_t extra = 0;
  for (uint32_t lane = 0; lane < session::kTouchLanes; lane++) {
    const uint32_t written = lanes[lane].written.load(std::memory_order_acquire);
    const uint32_t unread = written - std::exchange(touches_read_[lane], written);
    if (unread == 0) continue;
    const uint32_t fresh = std::min({unread, kTouchesPerRing, kTouchesPerLane + extra_max - extra});
    extra += fresh - std::min(fresh, kTouchesPerLane);
    for (uint32_t n = written - fresh; n != written; n++) {
      const uint32_t entry =
          rings[lane].slot_plus_1[n % kTouchesPerRing].load(std::memory_order_relaxed);
      if (entry != 0) slots.push_back(entry - 1);
    }
  }
  return extra;
}

}  // namespace obj
