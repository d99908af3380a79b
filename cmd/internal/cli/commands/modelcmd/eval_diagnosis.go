package modelcmd

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"convoy/client/runs"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/inputs"
	"convoy/cmd/internal/cli/outfile"
	"convoy/data/core"
	"convoy/internal/lists"
	"convoy/internal/system/failure"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
	"convoy/job/card"
	"convoy/scoring"
)

// diagnosis has the figures of `model eval` that laboratories report.
type diagnosis struct {
	byImage   scoring.Diagnosis
	byGroup   *scoring.WholeGroups // nil without named groups
	groupedBy string
	dependent string // why the images are not independent; "" if they are
}

func diagnose(c *cobra.Command, r evaluated, groups core.Groups) (d diagnosis) {
	members := r.Outcomes.Members(groups)
	d.dependent = dependence(r.split, groups, members != nil, r.lostGroups)
	d.byImage = r.Diagnose(d.dependent == "")
	if !r.Outcomes.HasProbabilities() {
		note(c, "the AUC and the figures of whole groups are left out: "+r.tooLarge())
	} else if members != nil && !groups.Suspected {
		d.byGroup, d.groupedBy = new(r.WholeGroups(members, r.split != card.Folds)), groups.Flags
	}
	if class := r.network.Positive(); class != nil {
		d.byImage.SetPositive(*class)
		if d.byGroup != nil {
			d.byGroup.SetPositive(*class)
		}
	}
	return d
}

// dependence says why the images of a split are not independent, or returns "". With shared, some are in the
// same group.
func dependence(split string, groups core.Groups, shared, lost bool) string {
	switch {
	case split == card.Folds:
		return "the folds share training images"
	case shared && groups.Suspected:
		return "the images seem to be grouped as by `" + groups.Flags + "`"
	case shared || lost:
		return "the images are in groups"
	}
	return ""
}

// positives returns the network's positive class, or else all these classes.
func (r evaluated) positives(classes []int) []int {
	if class := r.network.Positive(); class != nil {
		return []int{*class}
	}
	return classes
}

// withDecision adds the cautions about the positive class and the thresholds. Only JSON has
// figures that assume a positive class.
func (r evaluated) withDecision(cautions []runs.Caution, o cli.Output) []runs.Caution {
	if r.network.Threshold() != nil { // it gives up accuracy on purpose
		cautions = slices.DeleteFunc(cautions, func(c runs.Caution) bool { return c.Kind == runs.NoBetterThanCommonest && c.UnpredictedCount == 0 })
	}
	cautions = append(cautions, runs.ThresholdCautions(r.network, r.data, r.split)...)
	if o == cli.JSON && r.byImage.Binary && r.network.Positive() == nil {
		cautions = append(cautions, runs.PositiveAssumed(r.names[0], r.names[1]))
	}
	return cautions
}

// ruleRow returns the line of a network's decision threshold, or nothing.
func ruleRow(rule string) [][]string {
	if rule == "" {
		return nil
	}
	return [][]string{{"answers", printable.Text(rule)}}
}

// groups returns those of the evaluated set. With lost, it has groups that are not known. The other figures do
// not depend on them, so an error is only a note.
func (f *networkFlags) groups(c *cobra.Command, t *scoring.Network, s subject) (groups core.Groups, lost bool) {
	var err error
	if f.data.Name == "" && f.data.Dir == "" && s.run != nil {
		groups, lost, err = inputs.Opener(c, nil).GroupsOfRun(c.Context(), s.run, t.Recipe.Data, s.set)
	} else {
		groups, err = core.GroupsOf(s.set)
	}
	if err != nil {
		note(c, "the figures of whole groups are left out: "+err.Error())
		return core.Groups{}, true
	}
	cli.Tell(c, groups.Notes...)
	return groups, lost
}

func (r evaluated) tooLarge() string {
	return fmt.Sprintf("%s examples of %s classes have more than %s probabilities, or need over a quarter of the memory: evaluate fewer examples",
		text.Grouped(r.Examples+r.LeftOut), text.Grouped(len(r.names)), text.Grouped(scoring.MaxProbabilities))
}

// aucRow returns the line of the AUC among the main figures, or nothing.
func (d diagnosis) aucRow() [][]string {
	if d.byImage.Overall.AUC == nil {
		return nil
	}
	return [][]string{{"AUC", d.byImage.Overall.AUC.AsAUC() + text.If(!d.byImage.Binary, ", the mean of the classes")}}
}

func (r evaluated) printRates(out *cli.Printer, shown []scoring.ClassScore) {
	intervals := ", with 95 % confidence intervals"
	if r.dependent != "" {
		intervals = "; no intervals, because " + printable.Text(r.dependent)
	}
	out.Printf("\n%s%s\n", cmp.Or(text.If(r.network.Positive() != nil, "the positive class"), "each class as the positive one"), intervals)
	out.Table(layout.Table{}, r.rateRows(r.byImage, lists.Map(shown, func(s scoring.ClassScore) int { return s.Class })))
}

func (r evaluated) printGroups(out *cli.Printer) {
	g := r.byGroup
	if g == nil {
		return
	}
	out.Printf("\nwhole groups of `%s`, by their mean probabilities\n", printable.Text(r.groupedBy))
	rows := [][]string{{"groups", strconv.Itoa(g.Groups) + text.If(g.Mixed > 0, fmt.Sprintf(", without %d whose images have different labels", g.Mixed))}}
	if g.Accuracy != nil {
		rows = append(rows, []string{"group accuracy", fmt.Sprintf("%s%s, %d right", text.Percent(g.Accuracy.Value), g.Accuracy.Ends(100, 1), g.Correct)})
	}
	out.Pairs(rows)
	if g.Binary && g.Groups > 0 {
		out.Table(layout.Table{}, r.rateRows(g.Diagnosis, []int{0, 1}))
	}
}

func (r evaluated) rateRows(d scoring.Diagnosis, classes []int) [][]string {
	rows := [][]string{{"CLASS", "SENSITIVITY, %", "SPECIFICITY, %", "AUC"}}
	add := func(name string, rates scoring.Rates) {
		rows = append(rows, []string{name, rates.Sensitivity.AsRate(), rates.Specificity.AsRate(), rates.AUC.AsAUC()})
	}
	for _, class := range r.positives(classes) {
		if d.ByClass[class].Sensitivity != nil || d.Binary {
			add(r.names[class], d.ByClass[class])
		}
	}
	if !d.Binary {
		add("mean of all", d.Overall)
	}
	return rows
}

// drawROC writes the curves of the classes with the lowest AUC.
func (r evaluated) drawROC(file *outfile.PictureFile) error {
	if !r.Outcomes.HasProbabilities() {
		return failure.Usagef("--roc: %s", r.tooLarge())
	}
	p := r.ROCPicture(r.network, r.examples(), r.byImage, r.byGroup)
	if p == nil {
		return failure.Usagef("--roc: no class has both positive and negative examples: evaluate images of at least two classes")
	}
	p.Title = "ROC curves of " + r.title()
	content, err := p.Encode(file.Format)
	if err != nil {
		return err
	}
	return file.Write(content)
}
