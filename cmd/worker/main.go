// Command worker computes gradients for a cluster of coordinators. It keeps no essential state:
// workers can be started and killed at any time, and the model stays the same, bit for bit.
package main

import (
	"os"

	_ "golang.org/x/crypto/x509roots/fallback" // for S3 where the system has no root certificates, as in the image

	"convoy/cmd/internal/cli/commands/workercmd"
	_ "convoy/cmd/internal/glibc" // for batch systems that set ulimit
)

func main() { os.Exit(workercmd.Main()) }
