package commands

import (
	"io"
	"testing"

	"convoy/api"
	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/internal/runs"
)

func TestDetailedExitCodes(t *testing.T) {
	for detailed, err := range map[int]error{
		1: runs.Ending(&api.JobStatus{Phase: api.Phase_PHASE_FAILED}),
		3: &client.UnreachableError{},
		4: runs.Ending(&api.JobStatus{Phase: api.Phase_PHASE_CANCELLED}),
	} {
		for _, c := range []struct {
			variable string
			flags    []string
			want     int
		}{
			{"", nil, 1},
			{"", []string{"--detailed-exit-codes"}, detailed},
			{"true", nil, detailed},
			{"true", []string{"--detailed-exit-codes=false"}, 1},
			{"perhaps", nil, 2},
		} {
			t.Setenv("CONVOY_DETAILED_EXIT_CODES", c.variable)
			program := root()
			marked := cli.WithDetailedCodes(program, func() error {
				if err := cli.Execute(t.Context(), program, append([]string{"version"}, c.flags...), io.Discard, io.Discard); err != nil {
					t.Fatal(err)
				}
				return err
			})
			if got := cli.Exit("coordinator", io.Discard, marked); got != c.want {
				t.Errorf("%v with %+v: exit code %d", err, c, got)
			}
		}
	}
}
