package inputs

import (
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/pflag"

	"convoy/cmd/internal/cli/help"
	"convoy/internal/jobfacts"
	"convoy/internal/prepare"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/job"
)

// Job has the flags that describe a job, on this machine and on a cluster alike.
type Job struct {
	Settings
	File string // the path of the job file, or ""
}

// Flags adds --job and the settings.
func (j *Job) Flags(flags *pflag.FlagSet) {
	j.Settings.Flags(flags)
	flags.StringVar(&j.File, "job", "", "read a job file first; other flags override it")
	help.JobFile.Add(flags, "job")
}

// TakeFolder reads a command's argument as the value of --data.
func (j *Job) TakeFolder(folder string) error {
	if slices.ContainsFunc(j.Keys(), func(key string) bool { return key == "data" || key == "data.dir" }) {
		return fmt.Errorf("the argument %s and a flag both name the data set: leave out one of them", platform.Quote(folder))
	}
	return j.flags.Set("data", folder)
}

// DefaultToAuto adds --model auto, unless a flag or a file names a network. path is that of the job file or the
// sweep's file, or "".
func (j *Job) DefaultToAuto(path string) error {
	byFlag := slices.ContainsFunc(j.Keys(), func(key string) bool { return slices.Contains(job.NetworkKeys, key) })
	file, _ := os.ReadFile(path) // the command reports a file that cannot be read
	switch {
	case byFlag || job.NamesNetwork(file):
		return nil
	case path != "": // --model would reset the file's other keys of that group
		return j.flags.Set("set", "model.name="+jobfacts.AutoModel)
	}
	return j.flags.Set("model", jobfacts.AutoModel)
}

// Read returns the job of the file, if there is one, with the settings applied.
func (j *Job) Read() (job.File, error) { return ReadJob(j.File, j.Overrides()) }

// ReadJob is Job.Read for a path, which may be empty, and some overrides.
func ReadJob(path string, overrides []string) (job.File, error) {
	if path != "" {
		return prepare.ReadJobFile(path, overrides)
	}
	file, err := job.ParseOverrides(overrides...)
	return file, failure.Usage(err)
}

// ParseJob returns the Job that some flags describe.
func ParseJob(args []string) (*Job, error) {
	j, flags := &Job{}, pflag.NewFlagSet("job", pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	j.Flags(flags)
	return j, flags.Parse(args)
}

// Arguments returns the flags that describe the job again, except those that set some keys or groups of keys.
func (j *Job) Arguments(without ...string) (args []string) {
	if j.File != "" {
		args = []string{"--job", j.File}
	}
	return append(args, j.Settings.Arguments(without...)...)
}
