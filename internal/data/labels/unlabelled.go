package labels

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/sheet"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/job"
)

// mayBeClass reports whether a cell is a word for a missing value that people also use as a name.
func mayBeClass(cell string) bool { return sheet.IsNull(cell) && !strings.ContainsAny(cell, `<#\`) }

func isMinus(cell string) bool { return plainNumber(cell) == "-1" }

// isNull reports whether a cell stands for a missing label, by --unlabelled or else by custom.
func (r *reader) isNull(cell string) bool {
	if r.o.Unlabelled == "" || sheet.IsNull(cell) && !mayBeClass(cell) {
		return sheet.IsNull(cell)
	}
	return r.o.Unlabelled != job.TableNone && slices.ContainsFunc(separator(",").split(r.o.Unlabelled), func(word string) bool {
		return plainNumber(word) == plainNumber(cell) || sheet.List([]string{word}) == cell
	})
}

// asClasses returns the flag that makes some cells classes, and leaves the others as custom has them.
func (r *reader) asClasses(is func(cell string) bool, more ...string) job.Table {
	words := slices.DeleteFunc(slices.Clone(r.cells.Values), func(cell string) bool { return !mayBeClass(cell) || is(cell) })
	return job.Table{Unlabelled: cmp.Or(strings.Join(append(words, more...), ","), job.TableNone)}
}

// filledSplits reports for each split whether it has labels. In a multi-label set an empty cell means
// that no class applies, unless all cells of the split are empty.
func (r *reader) filledSplits() (filled [3]bool) {
	for _, row := range r.rows {
		filled[row.Split] = filled[row.Split] || row.Label != 0 && !r.isNull(r.cell(row)) && r.cell(row) != "[]"
	}
	return filled
}

// leaveOutUnlabelled removes the rows whose cell says that the label is missing or withheld.
func (r *reader) leaveOutUnlabelled() error {
	filled, cells := r.filledSplits(), r.cells.Values
	_, trains := r.counts()
	null, minusTrains := lists.Map(cells, r.isNull), false
	for i, cell := range cells {
		minusTrains = minusTrains || isMinus(cell) && trains[i] > 0
	}
	withheld := r.o.Unlabelled == "" && r.tables[0].Hidden && (slices.Contains(cells, "0") || !filled[0]) // else the classes may be -1 and 1
	for i, cell := range cells {
		null[i] = null[i] || isMinus(cell) && (withheld || !minusTrains) || sheet.IsNull(cell) && trains[i] == 0
	}
	if r.o.Unlabelled == "" {
		if err := r.checkNull(null, trains); err != nil {
			return err
		}
	}
	r.leaveOut(func(row Row) bool { return !filled[row.Split] || null[row.Label] })
	return nil
}

// checkNull returns an ambiguity if cells that would be left out may be a class. It notes classes that
// look like missing labels.
func (r *reader) checkNull(null []bool, trains []int) error {
	var ambiguous, minuses []string
	classes, codes, labelled, doubtful := 0, 0, 0, 0
	for i := 1; i < len(null); i++ {
		if cell := r.cells.Values[i]; !null[i] && trains[i] > 0 {
			classes, labelled = classes+1, labelled+trains[i]
			if upperCaseCode.MatchString(cell) {
				codes++
			}
		} else if isMinus(cell) || mayBeClass(cell) {
			doubtful += trains[i]
		}
	}
	for i, cell := range r.cells.Values {
		switch {
		case trains[i] == 0 || classes == 0:
		case null[i] && isMinus(cell):
			ambiguous, minuses = append(ambiguous, cell), []string{"-1"}
		case null[i] && mayBeClass(cell):
			ambiguous = append(ambiguous, cell)
		case classes > 2 && (isMinus(cell) || cell == "None" || slices.Contains([]string{"unknown", "unlabeled", "unlabelled"}, Fold(cell))):
			r.Notes.Add(notice.Notef("doubtful_class", "%q is read as a class", cell).Advise("%s leaves its rows out", flags(r.asClasses(isMinus, plainNumber(cell)))))
		}
	}
	if len(ambiguous) == 0 {
		return nil
	}
	choices := []reading.Choice{
		Choice("the label is missing", r.asClasses(isMinus, minuses...), true),
		Choice("it is a class", r.asClasses(func(cell string) bool { return slices.Contains(ambiguous, cell) }), false),
	}
	for i := 0; len(ambiguous) > 1 && i < len(ambiguous); i++ {
		choices = append(choices, Choice(fmt.Sprintf("only %s is a class", ambiguous[i]), r.asClasses(func(cell string) bool { return cell == ambiguous[i] }), false))
	}
	d := Ambiguity(fmt.Sprintf("in %s, %s may be a class or stand for a missing label", r.tables[0].Name, strings.Join(ambiguous, " or ")), choices...)
	// Programs write these words for missing values. A class of that name has its share of the rows, or is a code among others.
	const rare = 5
	amongCodes := slices.Contains(ambiguous, "NA") && 2*codes > classes
	d.Remote = rare*doubtful < labelled+doubtful && !amongCodes && minuses == nil
	return d
}

// upperCaseCode matches names such as EU, beside which NA may be North America.
var upperCaseCode = regexp.MustCompile(`^[A-Z]{2,3}$`)

// failedFormula matches what spreadsheets show for a formula that has failed, in any language.
var failedFormula = regexp.MustCompile(`^(#[¡¿]?\p{Lu}[\p{Lu}/0_ .]*[!?]|#\p{Lu}+/\p{Lu}+|#NV|#GETTING_DATA|Err: ?\d{3}|#{3,})$`)

// checkFormulas returns an ambiguity if some classes are a spreadsheet's errors.
func (r *reader) checkFormulas() error {
	failed := lists.Where(r.Classes, failedFormula.MatchString)
	if len(failed) == 0 || r.o.Unlabelled == job.TableNone {
		return nil
	}
	missing := r.asClasses(isMinus, failed...)
	if r.o.Unlabelled != "" {
		missing.Unlabelled = r.o.Unlabelled + "," + strings.Join(failed, ",")
	}
	return Ambiguity(fmt.Sprintf("%s has labels that are errors of formulas, %s: correct them if you can", r.tables[0].Name, lists.First(failed, few)),
		Choice("their rows are left out", missing, false), Choice("they are classes", job.Table{Unlabelled: job.TableNone}, false))
}

// leaveOut removes rows without a label.
func (r *reader) leaveOut(unknown func(Row) bool) {
	at, before := slices.IndexFunc(r.rows, unknown), len(r.rows)
	if at < 0 {
		return
	}
	first := r.rowName(r.rows[at])
	r.rows = slices.DeleteFunc(r.rows, unknown)
	r.Notes.Add(notice.Notef(dataset.NoLabel, "rows without a label are left out: %d of %d, such as %s", before-len(r.rows), before, first))
}
