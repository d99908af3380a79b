package modulecmd

import (
	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/inputs"
	"convoy/internal/prepare"
	"convoy/internal/system/failure"
	"convoy/job"
)

// stepsCommand prints the number of batches in a job's epoch. The numbers with the validation examples, and with
// the test examples too, follow: a script may have counted examples that the job holds out.
func stepsCommand() *cobra.Command {
	return jobCommand("steps", func(c *cobra.Command, _ []string, j *inputs.Job, o prepare.Opener) error {
		f, err := j.Read()
		if err != nil {
			return failure.Usage(err)
		}
		f.Teacher = job.Teacher{} // its answers take long
		resolved, err := o.Resolve(c.Context(), f)
		if err != nil {
			return err
		}
		defer resolved.Close()
		seq := resolved.Recipe.Sequence()
		var counts []int
		for _, more := range []int{0, seq.Val, seq.Test} {
			seq.Train += more
			counts = append(counts, seq.BatchesPerEpoch())
		}
		return cli.WriteJSON(c.OutOrStdout(), counts)
	})
}
