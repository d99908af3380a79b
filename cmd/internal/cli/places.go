package cli

import (
	"github.com/spf13/pflag"

	"convoy/cmd/internal/cli/help"
	"convoy/internal/cluster/place"
	"convoy/internal/system/failure"
)

// Places is the flag that says where a process may read data sets.
type Places []string

// Flags adds the flag.
func (p *Places) Flags(flags *pflag.FlagSet) {
	flags.StringSliceVar((*[]string)(p), place.AllowlistFlagName, nil, "folder or s3://bucket/prefix below which this process may read imported data sets where they lie; repeat it for several, and give all coordinators and workers the same")
	help.Storage.Add(flags, place.AllowlistFlagName)
}

// Check returns an error if one of them is not a place.
func (p Places) Check() error {
	if _, err := place.NewAllowlist(p...); err != nil {
		return failure.Usagef("--%s: %w", place.AllowlistFlagName, err)
	}
	return nil
}
