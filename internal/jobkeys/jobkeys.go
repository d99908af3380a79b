// Package jobkeys gives the commands and the log their parts of the table of job keys, job/keys.go.
// It is not a part of job's API, because both change from release to release. Package job sets the
// functions, so import it too.
package jobkeys

// A Flag sets a key of the job file.
type Flag struct {
	Name  string // without dashes in front
	Key   string // the key or the group that it sets, as in KEY=VALUE
	Field string // the key's field in job.File, such as Optimizer.LR
	Kind  string // names the value in the help; bool if the flag needs none
	Usage string
}

// NetworkKeys are those with which a job names its network. model is the short form of model.name.
var NetworkKeys = []string{"model", "model.name", "model.layers", "model.weights"}

var (
	// Flags lists the flags in the order of their keys. Do not change the result.
	Flags func() []Flag

	// NamesNetwork reports whether the file of a job or a sweep gives one of NetworkKeys, or cannot be read.
	NamesNetwork func(file []byte) bool

	// LogVersion returns the oldest version of the log whose members can read a job. recipe is
	// canonical, and file is the output of job.File.YAML.
	LogVersion func(recipe, file []byte) uint32

	// NewestLogVersion returns the highest version that a job can need.
	NewestLogVersion func() uint32
)
