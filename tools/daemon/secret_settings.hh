// SPDX-License-Identifier: Apache-2.0
// tools/daemon/secret_settings.hh -- the settings that name files with the cluster's secret.
#pragma once

#include <functional>
#include <string>

#include "base/secrets.hh"
#include "tools/daemon/setting.hh"

namespace obj {

// They apply to `secrets`, which must outlive them, and make no file: `own` stays empty if the
// default file is missing. `listens` says whether the daemon has a port.
Setting secret_file_setting(Secrets& secrets, const std::function<bool()>& listens);
Setting accepted_secret_file_setting(Secrets& secrets, const std::function<bool()>& listens);

// Makes and reads the default file, if the settings have found it missing. REQUIRES: the daemon
// listens.
Problem make_missing_secret(Secrets& secrets);

}  // namespace obj
