package nextsteps

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"convoy/cmd/internal/cli/inputs"
	"convoy/digest"
	"convoy/internal/formats/rundir"
	"convoy/internal/prepare"
	"convoy/internal/runs"
	"convoy/internal/system/platform"
	"convoy/job"
)

// A run's job.yaml does not say which of its keys the user has chosen. So the run's folder also has the flags of
// the command that started it, from which advice takes them after --resume, or when that job.yaml is trained again.

// flagsFile is the content of a run's flags.json.
type flagsFile struct {
	Dir  string   `json:"dir"` // the working directory, to which paths in Args are relative
	Args []string `json:"args"`
	// JobFile is the digest of the run's job.yaml. If that was edited since, the flags no longer describe it.
	JobFile string `json:"job_file_digest"`
}

// StoreFlags writes the flags of a new run into its folder.
func StoreFlags(dir string, flags *inputs.Job) error {
	here, err := os.Getwd()
	if err != nil {
		return err
	}
	record, err := job.ReadSource(filepath.Join(dir, rundir.JobFile))
	if err != nil {
		return err
	}
	args := append([]string{}, chosenFlags(flags).Arguments()...)
	return runs.WriteJSONFile(filepath.Join(dir, rundir.Flags), flagsFile{here, args, digest.Of(record).String()})
}

// storedFlags returns the flags that have started the run whose job.yaml is at a path, for use in the current
// working directory. It returns nil if they are unknown.
func storedFlags(jobFile string) *inputs.Job {
	var stored flagsFile
	text, _ := job.ReadSource(jobFile) // without it, the digests differ
	if platform.ReadJSON(filepath.Join(filepath.Dir(jobFile), rundir.Flags), &stored) != nil || stored.JobFile != digest.Of(text).String() {
		return nil
	}
	if here, _ := os.Getwd(); here != stored.Dir { // an unknown directory differs too
		record, err := prepare.ReadJobFile(jobFile, nil)
		if err != nil {
			return nil
		}
		stored.relocate(record)
	}
	if flags, err := inputs.ParseJob(stored.Args); err == nil {
		return flags
	}
	return nil
}

// relocate rewrites the relative paths in the arguments for the current working directory. A value is such a
// path if it names the job file, or if the run's record has it as an absolute path.
func (f flagsFile) relocate(record job.File) {
	values := record.Values()
	for i := 1; i < len(f.Args); i++ {
		key, value := "", f.Args[i]
		if f.Args[i-1] == "--set" {
			key, value, _ = strings.Cut(value, "=")
			key += "="
		}
		path := filepath.Join(f.Dir, value)
		isPath := f.Args[i-1] == "--job" || slices.ContainsFunc(values, func(v job.Value) bool { return v.Value == path })
		if isPath && !filepath.IsAbs(value) {
			f.Args[i] = key + nearby(path)
		}
	}
}

// chosenFlags replaces `--job RUN/job.yaml` by the flags that have started that run, if they are known.
func chosenFlags(flags *inputs.Job) *inputs.Job {
	if flags.File == "" {
		return flags
	}
	earlier := storedFlags(flags.File)
	if earlier == nil {
		return flags
	}
	both, err := inputs.ParseJob(slices.Concat(earlier.Arguments(flags.Keys()...), flags.Settings.Arguments()))
	if err != nil {
		return flags
	}
	return both
}
