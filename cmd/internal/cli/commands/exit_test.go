package commands

import (
	"io"
	"testing"

	"convoy/api"
	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/internal/runs"
)

func TestExitCodes(t *testing.T) {
	for want, err := range map[int]error{
		1: runs.Ending(&api.JobStatus{Phase: api.Phase_PHASE_FAILED}),
		3: &client.UnreachableError{},
		4: runs.Ending(&api.JobStatus{Phase: api.Phase_PHASE_CANCELLED}),
	} {
		if got := cli.Exit("coordinator", io.Discard, err); got != want {
			t.Errorf("%v: exit code %d, want %d", err, got, want)
		}
	}
}
