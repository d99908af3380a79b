//go:build !long

package client_test

import (
	"testing"

	"go.uber.org/goleak"
)

// Only the long tier links a cluster and runs the example: see cluster_test.go.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
