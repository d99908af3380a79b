package inputs

import (
	"github.com/spf13/pflag"

	"convoy/cmd/internal/cli/help"
	"convoy/internal/system/failure"
	"convoy/job"
	"convoy/train/gather"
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

// Read returns the job of the file, if there is one, with the settings applied.
func (j *Job) Read() (job.File, error) { return ReadJob(j.File, j.Overrides()) }

// ReadJob is Job.Read for a path, which may be empty, and some overrides.
func ReadJob(path string, overrides []string) (job.File, error) {
	if path != "" {
		return gather.ReadJobFile(path, overrides)
	}
	file, err := job.ParseOverrides(overrides...)
	return file, failure.Usage(err)
}

// Arguments returns the flags that describe the job again, except one.
func (j *Job) Arguments(except string) (args []string) {
	if j.File != "" {
		args = []string{"--job", j.File}
	}
	for _, one := range j.list {
		switch name := "--" + one.Name; {
		case one.Name == except || !j.flags.Changed(one.Name):
		case one.Kind != "bool":
			args = append(args, name, one.text)
		case one.text == "true":
			args = append(args, name)
		default:
			args = append(args, name+"="+one.text)
		}
	}
	for _, set := range j.sets {
		args = append(args, "--set", set)
	}
	return args
}
