package commands

import (
	"context"
	"errors"
	"io"
	"testing"

	"convoy/api"
	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/launcher"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
)

func TestExitCodes(t *testing.T) {
	noAnswer := &client.UnreachableError{}
	for _, c := range []struct {
		err  error
		want int
	}{
		{runs.Ending(&api.JobStatus{Phase: api.Phase_PHASE_FAILED}), 1},
		{failure.Usagef("wrong"), 2},
		{noAnswer, 3},
		{failure.Usage(noAnswer), 3},
		{runs.Ending(&api.JobStatus{Phase: api.Phase_PHASE_CANCELLED}), 4},
		{errors.Join(noAnswer, context.Canceled), 130},
	} {
		// The other tasks of a distributed run exit with the same code.
		own, others := cli.Exit("coordinator", io.Discard, c.err), cli.Exit("coordinator", io.Discard, launcher.OutcomeOf(c.err).Err())
		if own != c.want || others != c.want {
			t.Errorf("%v: exit code %d, and %d in other tasks; want %d", c.err, own, others, c.want)
		}
	}
}
