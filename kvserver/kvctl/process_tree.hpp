// Finds and signals the descendants of a process, through /proc.
#pragma once

#include <sys/types.h>

namespace kvctl {

// Whether /proc is mounted, and shows this process's own process ids.
bool can_see_processes();

// Sends the signal to the children of `ancestor`, to their children and so on. It misses a process
// that is forked meanwhile, so repeat a SIGKILL until none is left.
void signal_descendants(pid_t ancestor, int signal);

}  // namespace kvctl
