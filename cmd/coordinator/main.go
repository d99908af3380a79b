// Command coordinator trains networks in one process (`train`), runs a coordinator of a
// cluster (`serve`), and has the commands that talk to a cluster.
package main

import (
	"os"

	"convoy/cmd/internal/cli/commands"
	_ "convoy/cmd/internal/glibc" // for batch systems that set ulimit
)

func main() { os.Exit(commands.Main()) }
