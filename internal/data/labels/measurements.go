package labels

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/data/sheet"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/text"
	"convoy/job"
)

// mostGrades is the number of values up to which numbers such as 1.5 may be classes.
const mostGrades = 20

var (
	decimal  = regexp.MustCompile(`^[-+]?\d*[.,]\d+([eE][-+]?\d+)?$`)
	quantity = regexp.MustCompile(`^[-+−]?\d[\d.,]*\s*\D{0,4}$`) // with a unit, as in 12 kg
)

// offerTarget ends a message about a column that may hold measurements.
func offerTarget(c *sheet.Column, given job.Table) string {
	return fmt.Sprintf("to predict the numbers, use `%s`%s", flags(job.Table{TargetColumn: c.Flag()}), text.If(given.LabelColumn != "", " in place of --label-column"))
}

// mayMeasure reports whether a column has many different numbers, which its heading does not call identifiers.
func mayMeasure(c *sheet.Column) bool {
	cells, distinct := c.Size()
	return distinct > mostGrades && !identifies(c) && 10*c.Count(isAmount) >= 9*cells
}

func isAmount(cell string) bool { return quantity.MatchString(cell) || sheet.IsNumber(cell) }

// identifies reports whether a heading is like class_id.
func identifies(c *sheet.Column) bool { return stem(c.Heading) != sheet.Key(c.Heading) }

// OfferTarget returns a further clause for an error about the classes, or "" unless they are numbers.
func (s Set) OfferTarget() string {
	return text.If(2*len(lists.Where(s.Classes, isAmount)) > len(s.Classes), "; "+s.offer)
}

func (s Set) errMeasured(values []string) error {
	return fmt.Errorf("the labels are numbers such as %s, and a network learns classes here: choose a column of classes with --label-column; %s", lists.First(values, few), s.offer)
}

// checkFractions returns an error if the classes are many numbers with decimals.
func (s Set) checkFractions() error {
	fractions := lists.Where(s.Classes, decimal.MatchString)
	if len(fractions) > mostGrades && 2*len(fractions) > len(s.Classes) {
		return s.errMeasured(fractions)
	}
	return nil
}

// CheckRepeats returns an error if the classes are numbers with nearly as many values as rows. Those
// are measurements, unless the rows are only a sample to evaluate.
func (s Set) CheckRepeats() error {
	const fewest = 10
	numbers := lists.Where(s.Classes, quantity.MatchString)
	if s.Targets.Exclusive() && len(numbers) > fewest && 3*len(numbers) > 2*len(s.Examples) {
		return s.errMeasured(numbers)
	}
	return nil
}

// SuspectMeasured returns an ambiguity if the classes in a column are many numbers that may be amounts, such as
// ages. Classes are numbered without gaps, or have about equally many rows. Under a heading that does not
// speak of labels, they need both.
func (s Set) SuspectMeasured(c *sheet.Column) *reading.Ambiguity {
	numbers := lists.Where(s.Classes, quantity.MatchString)
	const mostDigits = 10 // and grades, under any heading
	headed := c.Heading == "" || rank(c) < rankOther
	if !s.Targets.Exclusive() || len(numbers) <= mostDigits || headed && len(numbers) <= mostGrades || 10*len(numbers) < 9*len(s.Classes) || c.Named || identifies(c) {
		return nil
	}
	gaps, sizes := HaveGaps(numbers), make([]int, len(s.Classes))
	for _, e := range s.Examples {
		sizes[e.Label]++
	}
	uneven := slices.Max(sizes) > 2*slices.Min(sizes)
	if !gaps && !uneven || headed && gaps != uneven {
		return nil
	}
	return Ambiguity(MayBeMeasurements(fmt.Sprintf("the column %s has", c), len(numbers)),
		Choice("the numbers are to be predicted", job.Table{TargetColumn: c.Flag()}, false),
		Choice("each number is a class", job.Table{Separator: job.SeparatorNone}, true))
}

// NumbersAsClasses names the note about classes that are numbers, but do not look enough like measurements for a question.
const NumbersAsClasses = "numbers_as_classes"

// NoteNumbers returns that note if a column whose heading does not speak of labels has several numbers, as a column of
// small counts does. Otherwise it returns the zero Notice.
func (s Set) NoteNumbers(c *sheet.Column) notice.Notice {
	const maxUnnoted = 2 // yes and no
	unexplained := !c.Named && c.Heading != "" && !identifies(c) && rank(c) == rankOther
	if !s.Targets.Exclusive() || !unexplained || len(s.Classes) <= maxUnnoted || !areNumbers(s.Classes) {
		return notice.Notice{}
	}
	return notice.Notef(NumbersAsClasses, "%s", MayBeMeasurements(fmt.Sprintf("the column %s has", c), len(s.Classes))).Advise("%s", s.offer)
}

// MayBeMeasurements says that n classes are numbers. source begins the sentence, as in "the column age has".
func MayBeMeasurements(source string, n int) string {
	return fmt.Sprintf("%s %d different numbers, which may be measurements. A network learns classes here, and does not know that these are ordered", source, n)
}

func areNumbers(classes []string) bool {
	return 10*len(lists.Where(classes, isAmount)) >= 9*len(classes)
}

// AreManyNumbers reports whether nearly all classes are numbers, and there are more of them than grades usually have.
func AreManyNumbers(classes []string) bool { return len(classes) > mostGrades && areNumbers(classes) }

// HaveGaps reports whether some classes are not the whole numbers from -1, 0 or 1 up to their count.
func HaveGaps(classes []string) bool {
	return slices.ContainsFunc(classes, func(class string) bool {
		n, err := strconv.Atoi(class)
		return err != nil || n < -1 || n > len(classes)
	})
}

var withComma = regexp.MustCompile(`^[-+]?\d[\d.]*(,\d+)?$`)

// suspectDecimals returns an ambiguity if all cells may be numbers with a decimal comma, and else nil. recur
// says that their parts recur as labels do.
func suspectDecimals(cells []string, example, offer string, recur bool) error {
	if slices.ContainsFunc(cells, func(cell string) bool { return !withComma.MatchString(cell) }) {
		return nil
	}
	noList, halves := false, true // no list has 3,3 or 3,05
	for _, cell := range cells {
		if whole, fraction, has := strings.Cut(cell, ","); has {
			noList = noList || whole == fraction || len(fraction) > 1 && fraction[0] == '0'
			halves = halves && fraction == "5"
		}
	}
	ambiguity := Ambiguity(fmt.Sprintf("cells such as %.60q may be numbers with a decimal comma, and a network learns classes here, not measurements: %s", example, offer),
		Choice("each number is a class", job.Table{Separator: job.SeparatorNone}, false), Choice("the cells list several labels", job.Table{Separator: ","}, recur))
	ambiguity.Stops = noList || halves
	return ambiguity
}
