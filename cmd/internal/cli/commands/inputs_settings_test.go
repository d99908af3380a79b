package commands

import (
	"slices"
	"testing"

	"github.com/spf13/pflag"

	"convoy/cmd/internal/cli/inputs"
	"convoy/job"
)

// Package job tests that each of these overrides sets its key.
func TestEveryDeclaredFlagGivesItsOverride(t *testing.T) {
	if len(job.Flags()) == 0 {
		t.Fatal("no key has a flag")
	}
	for _, f := range job.Flags() {
		args, want := []string{"--" + f.Name, "a value"}, f.Key+"=a value"
		if f.Kind == "bool" {
			args, want = args[:1], f.Key+"=true"
		}
		var s inputs.Settings
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		s.Flags(flags)
		if err := flags.Parse(args); err != nil || !slices.Equal(s.Overrides(), []string{want}) {
			t.Errorf("%q gives %q, want %s: %v", args, s.Overrides(), want, err)
		}
	}
}
