package jobcmd

import (
	"errors"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"convoy/internal/system/failure"
)

// clusterEquivalents says what takes the place of each flag of `train` that describes this machine or a run's folder.
var clusterEquivalents = map[string]string{
	"workers":        "a job uses all free workers, unless --set workers.max=N limits them",
	"threads":        "each worker has its own --threads",
	"device":         "each worker has its own --device",
	"feature-memory": "each worker has its own --feature-memory",
	"resume":         "`coordinator job resume JOB` continues a cluster's job",
	"web":            "`coordinator job web` shows a cluster's jobs",
	"share":          "a cluster's job already trains on its workers",
	"distributed":    "a cluster's job already trains on its workers",
}

// explainFlagsOfTrain makes the error about one of those flags name its equivalent.
func explainFlagsOfTrain(c *cobra.Command) {
	c.SetFlagErrorFunc(func(failed *cobra.Command, err error) error {
		if unknown, is := errors.AsType[*pflag.NotExistError](err); is && failed == c {
			if equivalent, known := clusterEquivalents[unknown.GetSpecifiedName()]; known {
				return failure.Usagef("--%s is only for `coordinator train`: %s", unknown.GetSpecifiedName(), equivalent)
			}
		}
		return c.Parent().FlagErrorFunc()(failed, err)
	})
}
