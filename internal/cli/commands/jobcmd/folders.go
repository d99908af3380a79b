package jobcmd

import (
	"errors"
	"fmt"
	"os"
	"regexp"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"

	"convoy/client"
	"convoy/internal/system/platform"
)

// clusterOnly matches the usage of a command that takes a cluster's jobs or sweeps, but no runs.
var clusterOnly = regexp.MustCompile(`^\S+ \[?(JOB|SWEEP)(\.\.\.\])?$`)

// explainFolders makes such commands below c say so if they get a folder. Their neighbours take
// folders, and the advice to start a coordinator would mislead.
func explainFolders(c *cobra.Command) {
	for _, sub := range c.Commands() {
		explainFolders(sub)
	}
	if !clusterOnly.MatchString(c.Use) {
		return
	}
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		err := run(c, args)
		if !foundNothing(err) && !client.BadInput(err) {
			return err
		}
		for _, name := range args {
			if info, failed := os.Stat(name); failed == nil && info.IsDir() {
				return errors.Join(fmt.Errorf("%s is a folder, but this command is for a cluster: `%s` shows the runs in it", platform.Quote(name), platform.Coordinator("job", "list", platform.Operand(name))), err)
			}
		}
		return err
	}
}

func foundNothing(err error) bool {
	answer, answered := errors.AsType[*client.Error](err)
	return answered && answer.Code == codes.NotFound || errors.As(err, new(*client.UnreachableError))
}
