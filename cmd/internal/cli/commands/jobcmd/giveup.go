package jobcmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"

	"convoy/client"
	"convoy/cmd/internal/cli/outfile"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
)

// A result is the model that a command waits for. It says how to get the model if the command
// gives up.
type result struct {
	id    string // of a job or a sweep, or a run's folder
	sweep bool
	flags []string // of `job model`
}

// savedAs returns a job's result for a command that writes it to a file.
func savedAs(c *cobra.Command, job, path string) result {
	return result{id: job, flags: append([]string{"--out", path}, outfile.Given(c)...)}
}

func (r result) watchCommand(c *cobra.Command) string {
	if r.sweep {
		return remote.Command(c, "job", "sweep", "watch", platform.Operand(r.id))
	}
	return remote.Command(c, "job", "watch", platform.Operand(r.id))
}

func (r result) modelCommand(c *cobra.Command) string {
	return remote.Command(c, append([]string{"job", "model", platform.Operand(r.id)}, r.flags...)...)
}

// unfinished adds advice to an error that has ended the wait for a job or a sweep.
func (r result) unfinished(c *cobra.Command, err error) error {
	if !cutOff(err) {
		return err
	}
	what := "job"
	if r.sweep {
		what = "sweep"
	}
	return advised(err, fmt.Sprintf("the %s continues; see `%s`, and then get its model with `%s`", what, r.watchCommand(c), r.modelCommand(c)))
}

// undelivered adds advice to an error that has ended a download.
func (r result) undelivered(c *cobra.Command, err error) error {
	if refusal, is := errors.AsType[*client.Error](err); is && refusal.Code == codes.PermissionDenied {
		return err // the same command would be refused again
	}
	return advised(err, fmt.Sprintf("the cluster keeps the model: download it with `%s`", r.modelCommand(c)))
}

// cutOff reports whether a command was interrupted or has lost its cluster, which may still have
// the job.
func cutOff(err error) bool {
	refused := errors.As(err, new(*client.Error)) && !runs.NotFound(err)
	return refused || errors.Is(err, context.Canceled) || errors.As(err, new(*client.UnreachableError))
}

func advised(err error, advice string) error {
	if errors.Is(err, context.Canceled) {
		return failure.Interruptedf("interrupted: %s", advice)
	}
	return fmt.Errorf("%w; %s", err, advice)
}
