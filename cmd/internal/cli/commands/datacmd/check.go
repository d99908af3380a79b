package datacmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/inputs"
	"convoy/cmd/internal/cli/progress"
	"convoy/data"
	"convoy/internal/data/check"
	"convoy/internal/data/core"
	"convoy/internal/data/formats"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/prepare"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/objects"
	"convoy/internal/system/platform"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/internal/text/printable"
)

// CheckedJSON is what `data check -o json` prints.
type CheckedJSON struct {
	Name     string      `json:"data"`
	Train    int         `json:"train_examples"`
	Val      int         `json:"validation_examples"`
	Test     int         `json:"test_examples"`
	Classes  int         `json:"classes"`
	Findings []FaultJSON `json:"findings"`

	LabelsFrom  string             `json:"labels_from,omitempty"`
	ClassNames  []string           `json:"class_names"`
	ClassCounts []int              `json:"class_counts"`
	Samples     []LabelledFileJSON `json:"labelled_files,omitempty"`

	TargetKind string        `json:"target_kind,omitempty"`
	Spreads    []core.Spread `json:"target_spreads,omitempty"`

	Images *runs.Account `json:"images"` // before a run sets any aside
}

// LabelledFileJSON is a core.Sample.
type LabelledFileJSON struct {
	File    string            `json:"file"`
	Classes []string          `json:"class_names"`
	Values  []core.NamedValue `json:"values,omitempty"`
}

// FaultJSON is a core.Finding.
type FaultJSON struct {
	Kind    string     `json:"kind"`
	Serious bool       `json:"serious"`
	Text    string     `json:"text"`
	Remedy  string     `json:"remedy"`
	Cases   []CaseJSON `json:"cases"`
}

// CaseJSON is a core.Case.
type CaseJSON struct {
	Text   string        `json:"text"`
	Images []LocatedJSON `json:"members,omitempty"`
}

// LocatedJSON is a core.Located.
type LocatedJSON struct {
	Split   string            `json:"split"`
	Index   int               `json:"example"`
	File    string            `json:"file,omitempty"`
	Classes []string          `json:"class_names"`
	Height  int               `json:"height"`
	Width   int               `json:"width"`
	Values  []core.NamedValue `json:"values,omitempty"`
}

func checkCommand() *cobra.Command {
	var out cli.Output
	var o data.Options
	c := &cobra.Command{
		Use:   "check SOURCE",
		Short: "Find duplicates, conflicting labels and unusual images",
		Long: `Checks the data set SOURCE in its original files, and changes nothing. It shows
where the labels come from, the classes, and a few files with their labels.

It finds exact duplicates and near-duplicates (re-encoded, resized, mirrored or
rotated by right angles), both within a split and leaked across splits. It also
finds conflicting labels, tiny, imbalanced and missing classes, unusual sizes,
blank images and unreadable files. With --target-column, it shows the range of
each target and finds outliers.

The exit code is 1 if a finding is serious. The text output shows the first
cases of each finding, and -o json lists all of them.`,
		Example: "  coordinator data check ~/flowers\n  coordinator data check sets/cifar10 -o json",
		Args:    cli.One("a set's folder or file"),
		RunE: func(c *cobra.Command, args []string) error {
			checked, overview, err := examine(c, args[0], o)
			if err != nil {
				return err
			}
			if err := out.Show(c, checked, func(w io.Writer) error { return checked.print(w, overview) }); err != nil {
				return err
			}
			if slices.ContainsFunc(checked.Findings, func(f FaultJSON) bool { return f.Serious }) {
				return fmt.Errorf("data set %q has serious problems: fix them before you trust a result", checked.Name)
			}
			return nil
		},
	}
	c.Flags().StringVar(&o.Format, "format", data.FormatAuto, strings.Join(formats.Names(), ", "))
	c.Flags().BoolVar(&o.Nested, "nested", false, "use the top-level folders as classes even if several of them have the same subfolders")
	inputs.ReadingFlags(c, reading.Fields(&o.Table, &o.Layout))
	out.Flag(c)
	progress.Flag(c)
	c.Flags().BoolVar(&o.SkipBroken, "skip-broken", false, "list rows whose image is missing among the unreadable files, and check the rest")
	help.Import.Add(c.Flags(), "nested", "skip-broken")
	help.Common(c, "labels", "label-column", "exclude", "format", "output")
	return c
}

var errInterrupted = failure.Interruptedf("interrupted: nothing was changed")

func examine(c *cobra.Command, from string, o data.Options) (_ CheckedJSON, overview []string, _ error) {
	name, dir, err := locateSet(c.Context(), from)
	if c.Context().Err() != nil {
		return CheckedJSON{}, nil, errInterrupted
	} else if err != nil {
		return CheckedJSON{}, nil, failure.Usage(err)
	}
	meter := progress.NewStages(c)
	o.Progress = inputs.OnMeter(meter)
	e, err := data.Examine(c.Context(), name, dir, o)
	meter.Close()
	if c.Context().Err() != nil {
		return CheckedJSON{}, nil, errInterrupted
	} else if err != nil {
		return CheckedJSON{}, nil, failure.Usage(err)
	}
	samples := lists.Map(e.Overview.Samples, func(s core.Sample) LabelledFileJSON { return LabelledFileJSON(s) })
	account := runs.AccountFor(runs.DataJSON{TrainExamples: e.Train, ValidationExamples: e.Val, TestExamples: e.Test}, e.LeftOut)
	checked := CheckedJSON{name, e.Train, e.Val, e.Test, e.Classes, []FaultJSON{}, e.Overview.LabelsFrom, e.Overview.Names, e.Overview.Counts, samples, e.Target, e.Overview.Spreads, account}
	for _, f := range e.Findings {
		cases := make([]CaseJSON, len(f.Cases))
		for i, one := range f.Cases {
			cases[i].Text = one.Detail
			for _, image := range one.Images {
				cases[i].Images = append(cases[i].Images, LocatedJSON(image))
			}
		}
		checked.Findings = append(checked.Findings, FaultJSON{f.Kind, f.Serious, f.Summary, f.Remedy, cases})
	}
	return checked, e.Overview.Lines(), cli.PrintNotes(c.ErrOrStderr(), e.Notes)
}

// locateSet returns the name and the place of a set: the built-in one, files, or a fetched one.
func locateSet(ctx context.Context, from string) (name, dir string, err error) {
	if core.Builtin(from) {
		return from, "", nil
	}
	if _, err := os.Stat(from); objects.IsAddress(from) || !errors.Is(err, os.ErrNotExist) {
		found, err := data.Identify(ctx, from, data.FormatAuto)
		return found.Name, from, err
	}
	if dir, found := prepare.Fetched(from); found {
		return filepath.Base(dir), dir, nil
	}
	return "", "", fmt.Errorf("there is no %s: name a data set's folder or file, or one from `coordinator data fetch`", platform.Quote(from))
}

// These are the cases of a finding, and the images of a case, that the text shows.
const shownCases, shownImages = 5, 4

func (j CheckedJSON) print(w io.Writer, overview []string) error {
	out := cli.Printer{To: w}
	out.Printf("data set %s: %d training%s%s images, %s\n", j.Name, j.Train,
		text.If(j.Val > 0, fmt.Sprintf(", %d validation", j.Val)), text.If(j.Test > 0, fmt.Sprintf(" and %d test", j.Test)),
		fmt.Sprintf("%d %s", j.Classes, target.Kind(j.TargetKind).Noun(j.Classes)))
	if a := j.Images; a.LeftOut > 0 {
		out.Printf("  %d found, %d left out (%s)\n", a.Found, a.LeftOut, a.WhyLeftOut())
	}
	for _, line := range overview {
		out.Printf("  %s\n", line)
	}
	if len(j.Findings) == 0 {
		out.Printf("no copies or other faults found\n")
	}
	for _, f := range j.Findings {
		out.Printf("\n%s: %s\n", cmp.Or(text.If(f.Serious, "serious"), "warning"), f.Text)
		for _, c := range f.Cases[:min(len(f.Cases), shownCases)] {
			out.Printf("  %s\n", printable.Text(c.line(f.Kind == check.DifferentLabels)))
		}
		if more := len(f.Cases) - shownCases; more > 0 {
			out.Printf("  and %d more, which -o json lists\n", more)
		}
		if f.Remedy != "" {
			out.Printf("  remedy: %s\n", f.Remedy)
		}
	}
	return out.Err
}

// line names a case's first images. In a large group, it prefers those of other splits or labels.
func (c CaseJSON) line(labelled bool) string {
	images := c.Images
	if len(images) > shownImages {
		images = slices.CompactFunc(slices.Clone(images), func(a, b LocatedJSON) bool {
			return a.Split == b.Split && slices.Equal(a.Classes, b.Classes) && slices.Equal(a.Values, b.Values)
		})
		if len(images) == 1 {
			images = c.Images
		}
		images = images[:min(len(images), shownImages)]
	}
	var names []string
	for _, m := range images {
		name := cmp.Or(m.File, fmt.Sprintf("%s image %d", m.Split, m.Index))
		names = append(names, name+text.If(labelled, " ("+labelText(m.Classes, lists.Map(m.Values, core.NamedValue.String))+")"))
	}
	more := len(c.Images) - len(images)
	return c.Text + text.If(names != nil, ": "+strings.Join(names, ", ")) + text.If(more > 0, fmt.Sprintf(" and %d more", more))
}
