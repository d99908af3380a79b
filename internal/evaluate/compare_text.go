package evaluate

import (
	"fmt"

	"convoy/internal/apitext"
	"convoy/internal/runs"
	"convoy/internal/text"
	"convoy/internal/text/printable"
)

// Rows returns the figures of the comparison as labels and values for people. The user's text in them is printable.
func (r *Comparison) Rows() [][]string {
	rows := [][]string{{"data", r.images.scope(r.Data()) + runs.CorrectionsIn(r.Newer.Images.Corrected).Clause()}}
	add := func(label, value string) {
		if value != "" {
			rows = append(rows, []string{label, printable.Text(value)})
		}
	}
	add("left out", r.images.leftOut())
	add("groups", r.groups())
	add("answers", r.answeredBy())
	if r.Rates != nil {
		add("positive class", r.Rates.Class)
		add("sensitivity", r.Rates.Sensitivity.oldAndNew())
		add("specificity", r.Rates.Specificity.oldAndNew())
	}
	add("old", r.score(r.Older)+": "+r.Older.Name)
	add("new", r.score(r.Newer)+": "+r.Newer.Name)
	add("difference", r.Difference())
	add("changes", r.GainedAndLost())
	for _, m := range r.Both() {
		if names := r.unknownTo(m); names != nil {
			add(m.Role+" lacks", quotedList(names)+", whose images count as its mistakes")
		}
	}
	return rows
}

// oldAndNew returns "" without examples.
func (c Change) oldAndNew() string {
	if c.Examples == 0 {
		return ""
	}
	return fmt.Sprintf("old %.1f %%, new %.1f %% of %s: %s", 100*c.share(c.Old), 100*c.share(c.New), text.NumberOf(c.Examples, "image"), c.points())
}

func (r *Comparison) score(m *Contender) string {
	if r.Errors != nil {
		return r.errorScore(m)
	}
	correct := map[*Contender]int{r.Older: r.Old, r.Newer: r.New}[m]
	return fmt.Sprintf("%s, %d of %d right", text.Percent(r.share(correct)), correct, r.Examples)
}

// groups says which images the test has kept together, "" if none.
func (r *Comparison) groups() string {
	switch g := r.images.groups; {
	case r.Groups == r.Examples:
		return ""
	case g.Flags == "":
		return fmt.Sprintf("%d, because the copies of an image count as one", r.Groups)
	case g.Suspected:
		return fmt.Sprintf("%d, because the images seem to be grouped as by `%s`; if they are independent, add `--group-column none`", r.Groups, g.Flags)
	default:
		return fmt.Sprintf("%d, by `%s`", r.Groups, g.Flags)
	}
}

// errorScore begins with the figure that the test compares.
func (r *Comparison) errorScore(m *Contender) string {
	figures := apitext.Listed(apitext.Figures(m.Scores), ", ")
	if len(r.Errors.Targets) == 1 {
		return figures
	}
	sum := 0.0
	for _, t := range r.Errors.Targets {
		sum += map[*Contender]float64{r.Older: t.Old.MAE, r.Newer: t.New.MAE}[m] / t.Unit
	}
	return fmt.Sprintf("MAE %.4f standard deviations, mean %s", sum/float64(len(r.Errors.Targets)), figures)
}
