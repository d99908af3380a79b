package inputs

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"convoy/cmd/internal/cli/help"
	"convoy/internal/prepare"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/zoo"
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
func (s *Settings) TakeFolder(folder string) error {
	if slices.ContainsFunc(s.Keys(), func(key string) bool { return key == "data" || key == "data.dir" }) {
		return fmt.Errorf("the argument %s and a flag both name the data set: leave out one of them", platform.Quote(folder))
	}
	return s.flags.Set("data", folder)
}

// TakeData is TakeFolder for the commands that train. For an argument that is not a data set, its error names
// the flag that was probably meant.
func (s *Settings) TakeData(arg string) error {
	flag := FlagMeantFor(arg)
	switch {
	case flag == "":
		return s.TakeFolder(arg)
	case s.flags.Lookup(flag[len("--"):]) == nil:
		return fmt.Errorf("%s is not a data set: name a folder of images", platform.Quote(arg))
	}
	return fmt.Errorf("%s needs its flag: %s", platform.Quote(arg), platform.Command(flag, arg))
}

// FlagMeantFor returns the flag of a run, a job file or a model, and "" for other arguments.
func FlagMeantFor(arg string) string {
	_, isModel := zoo.Find(arg)
	switch {
	case runs.Resumable(arg):
		return "--resume"
	case runs.IsFolder(arg):
	case IsJobFile(arg):
		return "--job"
	case isModel:
		return "--model"
	}
	return ""
}

// yamlMapping matches the beginning of a job file: a comment, the start of a document, or a key.
var yamlMapping = regexp.MustCompile(`^\x{feff}?\s*(#|---|\{|[a-z_]+:)`)

// IsJobFile reports whether a command's argument is a job file and not a data set, which may be a file too.
func IsJobFile(arg string) bool {
	info, err := os.Stat(arg)
	switch {
	case err == nil && info.IsDir():
		return false
	case slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(arg))):
		return true
	case err != nil:
		return false
	case !info.Mode().IsRegular(): // a pipe, which can be read only once
		return true
	}
	file, err := os.Open(arg)
	if err != nil {
		return false
	}
	defer func() { _ = file.Close() }() // it was only read
	return yamlMapping.MatchReader(bufio.NewReader(io.LimitReader(file, 1<<10)))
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

// ReadSweep returns the sweep of the file at path, with the settings applied.
func (j *Job) ReadSweep(path string) (job.Sweep, error) {
	if j.File != "" {
		return job.Sweep{}, failure.Usagef("the file of --sweep has the job's settings too: leave out --job")
	}
	return prepare.ReadSweepFile(path, j.Overrides())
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
