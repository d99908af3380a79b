package modelcmd

import (
	"slices"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
)

// fromParent reports whether the images are named in the parent's requests instead of the arguments.
func fromParent(images []string) bool {
	return cli.HasParent() && slices.Equal(images, []string{"-"})
}

// withRequested completes a command's arguments, a network and images, from one request.
func withRequested(c *cobra.Command, args []string) ([]string, error) {
	if !fromParent(args[1:]) {
		return args, nil
	}
	images, err := cli.ReadParentRequest(c.Context())
	return slices.Concat(args[:1], images), err
}

// answerRequests keeps a model loaded, and prints for each request what the command would print for
// its images. It returns when it is interrupted.
func (f *predictFlags) answerRequests(c *cobra.Command, m classifier, format string) error {
	for {
		images, err := cli.ReadParentRequest(c.Context())
		if err != nil {
			return err
		}
		err = f.print(c, m, format, images)
		if c.Context().Err() != nil {
			return c.Context().Err()
		}
		cli.SendToParent("answered", cli.FailureOf(err))
	}
}
