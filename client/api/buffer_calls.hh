// SPDX-License-Identifier: Apache-2.0
// client/api/buffer_calls.hh -- what a reconnect needs of client/api/c_api_buffers.cc.
#pragma once

namespace obj::client {

class Client;

// Moves the buffers of a session that has ended to a new one. Those that the new daemon refuses
// stay, and reads are copied into them. REQUIRES: no other thread unregisters a buffer meanwhile.
void register_again(Client& ended, Client& fresh);

}  // namespace obj::client
