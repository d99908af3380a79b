package inputs

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/job"
)

// setting is a flag that sets a key of the job file. The job file's own reader parses its
// text, so flag and file mean the same to the bit, and a missing flag differs from 0.
type setting struct {
	job.Flag
	text string
}

func (s *setting) String() string { return s.text }
func (s *setting) Type() string   { return s.Kind }
func (s *setting) Set(text string) error {
	s.text = reading.Field{Flag: s.Name}.Next(s.text, text)
	return nil
}

// Settings are --set and the flags that set keys of the job file.
type Settings struct {
	list  []*setting
	sets  []string
	flags *pflag.FlagSet
}

// Flags adds the flags. The table in job/keys.go declares them.
func (s *Settings) Flags(flags *pflag.FlagSet) {
	s.flags, s.list = flags, nil
	labels := new(reading.Reading).Fields()
	for _, declared := range job.Flags() {
		one := &setting{Flag: declared}
		s.list = append(s.list, one)
		f := flags.VarPF(one, one.Name, "", one.Usage)
		cli.SetsKey(f, one.Key)
		groupOf(declared, labels).Add(flags, one.Name)
		if one.Kind == "bool" {
			f.NoOptDefVal = "true"
		}
	}
	flags.StringArrayVar(&s.sets, "set", nil, "override a job key, as KEY=VALUE; may be repeated")
	help.JobFile.Add(flags, "set")
}

// groupOf returns a flag's group in the help, which follows from its key unless it is one of labels.
func groupOf(flag job.Flag, labels []reading.Field) help.Group {
	if slices.ContainsFunc(labels, func(f reading.Field) bool { return f.Flag == flag.Name }) {
		return help.Labels
	}
	switch section, _, _ := strings.Cut(flag.Key, "."); section {
	case "data", "input":
		return help.TrainingData
	case "model":
		return help.Network
	case "optimizer", "schedule":
		return help.Optimizer
	}
	return help.Training
}

// Overrides returns the job file settings from the command line. --model and --data reset a group
// of keys, so they come before --set, which may give another key of the group.
func (s *Settings) Overrides() []string {
	var groups, keys []string
	for _, one := range s.list {
		switch override := one.Key + "=" + one.text; {
		case !s.flags.Changed(one.Name):
		case one.Key == "model" || one.Key == "data":
			groups = append(groups, override)
		default:
			keys = append(keys, override)
		}
	}
	return slices.Concat(groups, s.sets, keys)
}

// Arguments returns the settings as flags again, except those that set some keys or groups of keys.
func (s *Settings) Arguments(without ...string) (args []string) {
	for _, one := range s.list {
		switch name := "--" + one.Name; {
		case !s.flags.Changed(one.Name) || IsAmong(one.Key, without):
		case one.Kind != "bool":
			args = append(args, name, one.text)
		case one.text == "true":
			args = append(args, name)
		default:
			args = append(args, name+"="+one.text)
		}
	}
	for _, set := range s.sets {
		if !IsAmong(keyOf(set), without) {
			args = append(args, "--set", set)
		}
	}
	return args
}

// Keys returns the job keys that the settings give.
func (s *Settings) Keys() []string { return lists.Map(s.Overrides(), keyOf) }

func keyOf(override string) string {
	key, _, _ := strings.Cut(override, "=")
	return strings.TrimSpace(key)
}

// IsAmong reports whether a job key is one of some keys, or lies in one of those groups.
func IsAmong(key string, keys []string) bool {
	return slices.ContainsFunc(keys, func(k string) bool { return strings.HasPrefix(key+".", k+".") })
}
