package external

import "os/exec"

// killAsGroup leaves cmd as it is: its context kills the one process, and the converters start no others.
func killAsGroup(*exec.Cmd) {}
