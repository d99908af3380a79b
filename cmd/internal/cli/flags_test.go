package cli

import (
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

func TestFormerVariableStopsTheCommand(t *testing.T) {
	const refusal = "CONVOY_DATA is set, but this release does not read it: rename it to CONVOY_STORE"
	for _, tt := range []struct{ args, store, data, want string }{
		{"", "s", "", "s"},
		{"", "", "d", refusal},
		{"", "s", "d", refusal},
		{"", "s", "s", "s"},
		{"--store a", "s", "d", "a"},
	} {
		t.Setenv("CONVOY_STORE", tt.store)
		t.Setenv("CONVOY_DATA", tt.data)
		var flags pflag.FlagSet
		got := flags.String("store", "", "")
		if err := errors.Join(flags.Parse(strings.Fields(tt.args)), FromEnvironment(&flags)); err != nil {
			*got = err.Error()
		}
		if *got != tt.want {
			t.Errorf("%+v: %q", tt, *got)
		}
	}
}

func TestUnits(t *testing.T) {
	for _, tt := range []struct {
		flag           pflag.Value
		typed, refused string // typed has pairs of a text and its value
	}{
		{DurationFlag(new(time.Duration)), "5min 5m0s 5m 5m0s 1h30min 1h30m0s 1.5d 36h0m0s 250ms 250ms 0 0", "30 -1s 1e9d min NaNd 1w"},
		{AgeFlag(new(int64)), "30D 30d 90min 90min 0.5h 30min 0 0", "30 6m 6M 1ms -1d"},
		{SizeFlag(new(int64)), "20GB 20GB 1.5gib 1536MiB 0 0", "200 -1GB 1e30GB"},
		{MebibytesFlag(new(int64)), "512 512MiB 2GiB 2GiB 0 0", "-1 2G"},
	} {
		for words := strings.Fields(tt.typed); len(words) > 0; words = words[2:] {
			if err := tt.flag.Set(words[0]); err != nil || tt.flag.String() != words[1] {
				t.Errorf("%s reads as %s, %v: want %s", words[0], tt.flag, err, words[1])
			}
		}
		for _, text := range append(strings.Fields(tt.refused), "") {
			if tt.flag.Set(text) == nil {
				t.Errorf("%q reads as %s", text, tt.flag)
			}
		}
	}
}

func TestAdvisedFlagsArePlaced(t *testing.T) {
	for _, tt := range []struct{ args, message, want string }{
		{"train", "use --resize", ""},
		{"submit", "use --resize, such as --resize 64", "; `p submit` has no --resize: use --set input.resize=VALUE"},
		{"eval", "use --resize", "; `p eval` has no --resize: it is a flag of `p train`"},
		{"eval", "use --resize in `p train`", ""},
		{"eval", "use `p train --resize 64`", ""},
		{"eval -- --resize", "no file --resize", ""},
		{"eval", "use --cache or CONVOY_CACHE", "; `p eval` has no --cache: set CONVOY_CACHE"},
		{"eval", "hold more (--cache)", "; `p eval` has no --cache: it is a flag of `w`"},
	} {
		cause := errors.New(tt.message)
		command := func(name, flag string) *cobra.Command {
			c := &cobra.Command{Use: name, RunE: func(*cobra.Command, []string) error { return cause }}
			c.Flags().String(flag, "", "")
			return c
		}
		train := command("train", "resize")
		SetsKey(train.Flag("resize"), "input.resize")
		root := Group("p", "", "", train, command("submit", "set"), command("eval", "data"))
		err := Execute(t.Context(), root, strings.Fields(tt.args), io.Discard, io.Discard, command("w", "cache"))
		if !errors.Is(err, cause) || err.Error() != tt.message+tt.want {
			t.Errorf("%s: %v, want %s", tt.args, err, tt.message+tt.want)
		}
	}
}
