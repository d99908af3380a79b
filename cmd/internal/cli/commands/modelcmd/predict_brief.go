package modelcmd

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"convoy/cmd/internal/cli"
	"convoy/infer"
	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
)

// maxDetailedImages is the most images for which the default text lists five classes each. That many
// fill a screen.
const maxDetailedImages = 5

// briefFormat is the default text for many images. It has one line for each image, and collects the
// answers for a summary. So unlike the other formats, it must see all answers in one process.
type briefFormat struct {
	textFormat
	summary
}

// A summary collects the answers of one kind of model.
type summary interface {
	// add takes an answer, and returns it as a part of one line.
	add(a infer.Answer) string
	// print writes the summary of the answers, whose number is images.
	print(out *cli.Printer, images int)
}

func (f briefFormat) answer(to io.Writer, a infer.Answer) error {
	changes := a.Image.Changes.String()
	_, err := fmt.Fprintln(to, printable.Sprintf("%s: %s%s", a.Image.Name, f.add(a), text.If(changes != "", "; "+changes)))
	return err
}

// printSummary prints nothing if no image was read.
func (f briefFormat) printSummary(w io.Writer, n counts) error {
	out := cli.Printer{To: w}
	if n.read > 0 {
		out.Printf("\n%v:\n", n)
		f.print(&out, n.read)
	}
	return out.Err
}

// A classSummary counts the images of each predicted class. An image of a multi-label model counts for
// each of its labels. An unfamiliar image counts for no class, as with --sort-into.
type classSummary struct {
	images                 map[string]int // by the name of the class
	unlabelled, unfamiliar int
}

func (classPresenter) newSummary() summary { return &classSummary{images: map[string]int{}} }

func (s *classSummary) add(a infer.Answer) string {
	labels := a.Labels()
	line := strings.Join(lists.Map(labels, func(c infer.Class) string { return c.Name + " (" + text.Percent(c.Probability) + ")" }), ", ")
	line = cmp.Or(line, "no class is above its threshold")
	if a.Unfamiliar {
		s.unfamiliar++
		return line + ", but unfamiliar"
	}
	if len(labels) == 0 {
		s.unlabelled++
	}
	for _, c := range labels {
		s.images[c.Name]++
	}
	return line
}

// print lists the most frequent class first, and leaves out the classes without an image.
func (s *classSummary) print(out *cli.Printer, images int) {
	row := func(n int, name string) {
		if n > 0 {
			out.Printf("  %*d  %8s  %s\n", len(strconv.Itoa(images)), n, text.Percent(float64(n)/float64(images)), printable.Text(name))
		}
	}
	byFrequency := func(a, b string) int { return cmp.Or(s.images[b]-s.images[a], strings.Compare(a, b)) }
	for _, name := range slices.SortedFunc(maps.Keys(s.images), byFrequency) {
		row(s.images[name], name)
	}
	row(s.unlabelled, "(no label)")
	row(s.unfamiliar, "(unfamiliar)")
}

// A valueSummary has the range and the mean of a regression model's predictions for each target. They
// include the unfamiliar images, because some of those are ordinary ones: it only counts them.
type valueSummary struct {
	targets    []valueRange
	unfamiliar int
}

type valueRange struct {
	low, high infer.Value
	sum       float64
}

func (valuePresenter) newSummary() summary { return &valueSummary{} }

func (s *valueSummary) add(a infer.Answer) string {
	values := a.Values()
	if s.targets == nil {
		s.targets = lists.Map(values, func(v infer.Value) valueRange { return valueRange{low: v, high: v} })
	}
	for i, v := range values {
		t := &s.targets[i]
		t.low.Value = min(t.low.Value, v.Value)
		t.high.Value = max(t.high.Value, v.Value)
		t.sum += v.Value
	}
	if a.Unfamiliar {
		s.unfamiliar++
	}
	return strings.Join(lists.Map(values, func(v infer.Value) string {
		return v.Name + " " + v.Rounded() + text.If(v.OutOfRange, " ("+outOfRangeMark+")")
	}), ", ") + text.If(a.Unfamiliar, ", but unfamiliar")
}

func (s *valueSummary) print(out *cli.Printer, images int) {
	rows := [][]string{{"TARGET", "MEAN", "MIN", "MAX"}}
	for _, t := range s.targets {
		mean := t.low // for the target's rounding
		mean.Value = t.sum / float64(images)
		rows = append(rows, []string{printable.Text(mean.Name), mean.Rounded(), t.low.Rounded(), t.high.Rounded()})
	}
	out.Table(layout.Table{}, rows)
	if s.unfamiliar > 0 {
		out.Printf("These figures include %s (%s).\n", text.NumberOf(s.unfamiliar, "unfamiliar image"), text.Percent(float64(s.unfamiliar)/float64(images)))
	}
}
