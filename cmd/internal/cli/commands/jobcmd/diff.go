package jobcmd

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/runs"
	"convoy/internal/runs/verify"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/internal/text/printable"
)

func diffCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	return o.With(&cobra.Command{
		Use:   "diff A B",
		Short: "Find the step at which two runs diverge",
		Long: `Compares two runs. Each is a cluster's job, a run's folder, a sweep (its winner)
or a ledger file. First the command compares the keys of the recipes, which
include the data set's manifest and the arithmetic version, and then the record
of each step. It prints the first step that differs, and what differs there. It
ignores which workers computed a step, and when. If one run continues another,
steps are compared by their place in the training. Exit code 0 means that there
is no difference, 1 that there is one.

Use ` + "`coordinator job compare`" + ` for the settings, results and curves of runs, and
` + "`coordinator model compare`" + ` to test whether one model is better on the same
images.`,
		Example: `  coordinator job diff runs/lenet-relu-1 runs/lenet-relu-2
  coordinator job diff runs/lenet-relu-1 lenet-relu-k3v9qa --addr 10.0.0.5:7070 -o json`,
		Args: cli.Arguments(2, 2, "two job IDs (see `coordinator job list`) or run folders"),
		RunE: func(c *cobra.Command, args []string) error {
			return r.WithFinder(c, func(f *runs.Finder) (err error) {
				var sides [2]verify.Side
				for i, name := range args {
					if sides[i], err = sideOf(c, f, name); err != nil {
						return err
					}
				}
				return diff(c, o, args, sides[0], sides[1])
			})
		},
	})
}

func sideOf(c *cobra.Command, f *runs.Finder, name string) (verify.Side, error) {
	run, err := f.Run(c.Context(), name)
	if err != nil {
		return verify.Side{}, err
	}
	recipe, err := run.Recipe()
	if err == nil && len(recipe) == 0 {
		f.Note(name + " has neither a checkpoint nor the job file: its recipe is not compared")
	}
	return verify.Side{Recipe: recipe, Rows: run.Rows(c.Context(), 0)}, err
}

func diff(c *cobra.Command, o cli.Output, names []string, a, b verify.Side) error {
	found, err := verify.Diff(a, b)
	if err != nil {
		return err
	}
	p := DiffOf(names, found)
	err = o.Show(c, p, p.Print)
	if err == nil && !p.Equal {
		err = fmt.Errorf("%s and %s differ", p.A, p.B)
	}
	return err
}

// DiffJSON is what -o json prints.
type DiffJSON struct {
	A            string     `json:"a"`
	B            string     `json:"b"`
	Equal        bool       `json:"equal"` // as far as both go
	StepsA       int        `json:"steps_a"`
	StepsB       int        `json:"steps_b"`
	Common       int        `json:"common_steps"` // that both have
	RecipesKnown bool       `json:"recipes_known"`
	Recipe       []PairJSON `json:"recipe_differences"` // keys that differ, values as JSON
	First        *stepJSON  `json:"first_difference"`
}

type stepJSON struct {
	Step  int `json:"step"`   // of a
	StepB int `json:"step_b"` // differs from step if one run continues another
	PairJSON
	Others []PairJSON `json:"others,omitempty"` // fields of the step that differ too
}

// PairJSON is a recipe's key or a step's field in both runs.
type PairJSON struct {
	Field string `json:"field"`
	A     string `json:"a"`
	B     string `json:"b"`
}

func DiffOf(names []string, c verify.Comparison) DiffJSON {
	p := DiffJSON{
		A: names[0], B: names[1], Equal: c.Equal(), StepsA: c.StepsA, StepsB: c.StepsB, Common: c.Common(),
		RecipesKnown: c.RecipesKnown,
	}
	for _, k := range c.Recipe {
		p.Recipe = append(p.Recipe, PairJSON{k.Key, k.A, k.B})
	}
	if d := c.First; d != nil {
		p.First = &stepJSON{Step: d.Step, StepB: d.Step - c.BeforeA + c.BeforeB, PairJSON: PairJSON{d.Name, d.A, d.B}}
		for _, f := range d.Others {
			p.First.Others = append(p.First.Others, PairJSON{f.Name, f.A, f.B})
		}
	}
	return p
}

func (p DiffJSON) Print(w io.Writer) error {
	out := cli.Printer{To: w}
	if p.Equal {
		unequal := text.If(p.StepsA != p.StepsB, fmt.Sprintf(" that both have: %s has %d, %s %d", p.A, p.StepsA, p.B, p.StepsB))
		out.Printf("the same result for all %d steps%s\n", p.Common, unequal)
		return out.Err
	}
	show := func(what string, pairs []PairJSON) {
		rows := [][]string{{what, p.A, p.B}}
		for _, f := range pairs {
			rows = append(rows, []string{f.Field, f.A, f.B})
		}
		out.Err = errors.Join(out.Err, cli.SideBySide(w, rows))
	}
	if len(p.Recipe) > 0 {
		out.Printf("the recipes differ\n\n")
		show("KEY", p.Recipe)
		out.Printf("\n")
	}
	if p.First == nil {
		out.Printf("none of the %d steps that both have differs\n", p.Common)
		return out.Err
	}
	if p.First.Step == p.First.StepB {
		out.Printf("the runs diverge at step %d\n\n", p.First.Step)
	} else {
		out.Printf("the runs diverge at step %d of %s, which is step %d of %s\n\n", p.First.Step, printable.Text(p.A), p.First.StepB, printable.Text(p.B))
	}
	show("FIELD", append([]PairJSON{p.First.PairJSON}, p.First.Others...))
	if p.RecipesKnown && len(p.Recipe) == 0 {
		out.Printf("\none recipe gives one result: a machine computed wrongly, or a record was altered\n`coordinator job verify %s` and `coordinator job verify %s` tell which\n", platform.Quote(platform.Operand(p.A)), platform.Quote(platform.Operand(p.B)))
	}
	return out.Err
}
