// Command worker computes gradients for a cluster of coordinators. It stores nothing that
// matters: workers can be started and killed at any time, and the model's bits stay the
// same.
package main

import (
	"os"

	"convoy/internal/cli/commands/workercmd"
)

func main() { os.Exit(workercmd.Main()) }
