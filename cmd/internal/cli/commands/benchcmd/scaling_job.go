package benchcmd

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"convoy/cmd/internal/cli/inputs"
	"convoy/internal/formats/rundir"
	"convoy/internal/lab"
	"convoy/internal/system/failure"
	"convoy/job"
)

// addJobFlags adds the flags of `train`, except for --local-steps, which takes a list here.
func (f *scalingOptions) addJobFlags(flags *pflag.FlagSet) {
	shared := pflag.NewFlagSet("job", pflag.ContinueOnError)
	shared.SortFlags = false
	f.job.Flags(shared)
	shared.Lookup("batch").Usage = "batch size; per worker with --mode weak (default 256, 128, 32, 16 or 8, by model, or the job's own)"
	shared.Lookup("micro-batches").Usage = "micro-batches per batch, a power of two (default 8, or more for more workers, or the job's own)"
	f.jobFlags = addMissing(flags, shared)
}

// addMissing adds those of the shared flags that flags lacks, and returns their names.
func addMissing(flags, shared *pflag.FlagSet) (names []string) {
	shared.VisitAll(func(flag *pflag.Flag) {
		if flags.Lookup(flag.Name) == nil {
			flags.AddFlag(flag)
			names = append(names, flag.Name)
		}
	})
	return names
}

// givenJobFlag returns a flag of `train` that the command line has, besides some, or "".
func (f *scalingOptions) givenJobFlag(c *cobra.Command, besides ...string) string {
	return firstGiven(c, slices.DeleteFunc(slices.Clone(f.jobFlags), func(name string) bool { return slices.Contains(besides, name) })...)
}

// textOf returns a flag's value as it was typed.
func textOf(c *cobra.Command, name string) string { return c.Flag(name).Value.String() }

// takeFolder reads an argument that names a data set as the value of --data. It returns the job files and runs.
func (f *scalingOptions) takeFolder(args []string) (jobs []string, _ error) {
	for _, arg := range args {
		if inputs.IsJobFile(arg) || rundir.IsRun(arg) || rundir.IsSweep(arg) || f.accuracy != 0 && holdsRuns(arg) {
			jobs = append(jobs, arg)
		} else if err := f.job.TakeFolder(arg); err != nil {
			return nil, failure.Usage(err)
		}
	}
	return jobs, nil
}

// holdsRuns reports whether a folder has runs, of which the user probably meant to name some.
func holdsRuns(dir string) bool {
	entries, _ := os.ReadDir(dir) // then it has none
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return rundir.IsRun(filepath.Join(dir, e.Name())) })
}

// readJob returns the job that the command line describes. It returns nil if that only chooses
// the network for generated images, which it then enters in the options.
func (f *scalingOptions) readJob(c *cobra.Command, args []string) (*job.File, error) {
	if len(args)+len(f.curves.localSteps) == 0 && f.givenJobFlag(c, "model", "batch", "micro-batches") == "" {
		f.o.Model = cmp.Or(textOf(c, "model"), "lenet-relu")
		f.o.Batch = lab.DefaultBatch(f.o.Model)
		return nil, cmp.Or(readNumber(c, "batch", &f.o.Batch), readNumber(c, "micro-batches", &f.o.MicroBatches))
	}
	if len(args) > 0 {
		f.job.File = args[0]
		if rundir.IsRun(args[0]) {
			f.job.File = filepath.Join(args[0], rundir.JobFile)
		}
	}
	for _, set := range f.ownOverrides(c) {
		if err := c.Flags().Set("set", set); err != nil {
			return nil, err
		}
	}
	file, err := f.job.Read()
	if err != nil {
		return nil, err
	}
	return &file, readNumber(c, "micro-batches", &f.o.MicroBatches)
}

// ownOverrides returns the job's keys that flags of only this command set.
func (f *scalingOptions) ownOverrides(c *cobra.Command) (sets []string) {
	add := func(flag, key string, value any) {
		if c.Flags().Changed(flag) {
			sets = append(sets, fmt.Sprint(key, "=", value))
		}
	}
	add("wire", "wire.format", f.o.Wire)
	add("wire-unit", "wire.unit", f.o.WireUnit)
	add("simulate-compute", "simulate_compute_ms", f.o.Simulate.Milliseconds())
	for _, n := range f.curves.localSteps {
		add("local-steps", "local_steps", n)
	}
	return sets
}

// readNumber sets n if the command line has the flag.
func readNumber(c *cobra.Command, name string, n *int) (err error) {
	if !c.Flags().Changed(name) {
		return nil
	}
	if *n, err = strconv.Atoi(textOf(c, name)); err != nil {
		return failure.Usagef("--%s %q: want a whole number", name, textOf(c, name))
	}
	return nil
}
