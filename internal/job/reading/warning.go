package reading

import (
	"cmp"
	"slices"
	"strings"

	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/internal/text/printable"
)

// Ambiguous names the cautions that releases have reported as warnings about a set's files. A new
// caution has a name of its own.
const Ambiguous = "ambiguous_data"

// Warning is a caution about a set's files. With Choices, it says that they were read in the usual way, but
// may mean something else.
type Warning struct {
	Finding string   // what is suspicious, and how it was read
	Choices []Choice // the other meanings, the likeliest first
	// Imported means that an import has read the files, so only another import can take the flags.
	Imported bool
	// Unanswered means that training would stop until a flag makes one of the choices.
	Unanswered bool

	// These are as in notice.Notice. The zero values are those of an ambiguity.
	name, advice string
	weight       notice.Weight
}

// WarningOf returns a caution as a warning. Its choices, if it has some, take the place of its remedy.
func WarningOf(n notice.Notice, choices ...Choice) Warning {
	return Warning{Finding: n.Text, Choices: choices, name: n.Name, advice: n.Remedy, weight: n.Weight}
}

// Plain returns the caution without the choices.
func (w Warning) Plain() notice.Notice {
	return notice.Notice{Name: cmp.Or(w.name, Ambiguous), Weight: w.weight.AsCaution(), Text: printable.Text(w.Finding), Remedy: printable.Text(w.advice)}
}

// Notice returns the caution for a command that takes the flags of the choices.
func (w Warning) Notice() notice.Notice { return w.offering("add") }

// NoticeForJob is Notice for the record of a job, which is shown by commands that do not take the flags.
func (w Warning) NoticeForJob() notice.Notice { return w.Afterwards().offering("train again with") }

// String returns one line that is safe for a terminal, and wraps into a few. It has the likeliest choices,
// with their flags between backticks.
func (w Warning) String() string { return w.Notice().String() }

// Afterwards returns w without the assumed choice. That only silences the warning, which is not worth
// another training or import.
func (w Warning) Afterwards() Warning {
	w.Choices = slices.DeleteFunc(slices.Clone(w.Choices), func(c Choice) bool { return c.Assumed })
	return w
}

// Remedy returns all choices in the words of String, or else the plain remedy, which may be "".
func (w Warning) Remedy() string { return cmp.Or(w.remedy("add"), w.Plain().Remedy) }

// offering returns the caution with the likeliest choices as its remedy.
func (w Warning) offering(action string) notice.Notice {
	// room is in bytes. The likeliest choice, or all of a few, may take twice that.
	const room, mostColumns = 320, 16
	caution := w.Plain()
	assumed, others := lists.Where(w.Choices, func(c Choice) bool { return c.Assumed }), w.Afterwards().Choices
	for n := min(len(others), 3); ; n-- {
		w.Choices = slices.Concat(others[:n], assumed)
		length, complete := len(caution.Text)+len(w.remedy(action)), n == 1 || n == len(others)
		// Two places for a table's keys share an example, which tells them apart only if both are shown.
		twoPlaces := n == 2 && others[0].Add.GroupPattern != "" && others[1].Add.GroupPattern != ""
		if n == 0 || twoPlaces || length <= room || complete && length <= 2*room {
			break
		}
	}
	if remedy, found := strings.CutPrefix(w.remedy(action), "if "); found {
		caution.Text, caution.Remedy = caution.Text+".", "If "+remedy
	}
	// Other columns of the same table need only their names.
	rest := others[len(w.Choices)-len(assumed):]
	columns := lists.Where(rest, func(c Choice) bool {
		c.Add.LabelColumn = text.If(c.Add.LabelColumn != "", others[0].Add.LabelColumn)
		return c.Add.LabelColumn != "" && c.Add == others[0].Add && len(rest) < len(others)
	})
	if columns = columns[:min(len(columns), mostColumns)]; len(columns) > 0 {
		caution.Remedy += printable.Text("; --label-column also takes " + strings.Join(lists.Map(columns, func(c Choice) string { return platform.Quote(c.Add.LabelColumn) }), ", "))
	}
	if more := len(rest) - len(columns); more > 0 {
		caution.Remedy += text.If(caution.Remedy != "", "; ") + "data check shows " + text.NumberOf(more, "more choice")
	}
	return caution
}

func (w Warning) remedy(action string) string {
	if w.Imported {
		action = "import the set again with"
	}
	var cases []string
	for _, c := range w.Choices {
		cases = append(cases, "if "+c.Meaning+", "+action+" `"+c.Add.String()+"`")
	}
	return printable.Text(strings.Join(cases, "; "))
}
