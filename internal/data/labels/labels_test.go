package labels

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"convoy/internal/data/sheet"
	"convoy/internal/job/reading"
	"convoy/job"
)

// parse reads a table with / between its rows and = between its cells, whose first column names the images.
func parse(t *testing.T, text string) (*sheet.Table, error) {
	text = "sep=\t\n" + strings.NewReplacer("/", "\n", "=", "\t").Replace(text)
	is := func(cell string) bool { return cell == "f" }
	return sheet.Read(t.Context(), strings.NewReader(text), sheet.Hints{IsHeading: is, IsEntry: func(string) bool { return false }})
}

func read(t *testing.T, text, column, separate string) (Set, error) {
	o := job.Table{LabelColumn: column, Separator: separate}
	set, err := readWith(t, text, o)
	if ambiguity, is := errors.AsType[*reading.Ambiguity](err); is && !ambiguity.Stops && ambiguity.Choices[0].Assumed {
		return readWith(t, text, reading.Reading{Table: o}.With(ambiguity.Choices[0].Add).Table)
	}
	return set, err
}

func readWith(t *testing.T, text string, o job.Table) (Set, error) {
	s, err := parse(t, text)
	if err != nil || len(s.Columns) == 0 {
		return Set{}, err
	}
	table := Table{Table: s, Name: "t.csv", Files: s.Columns[0]}
	if table.Labels, err = Choose(s, s.Columns[1:], o.LabelColumn); err != nil || len(table.Labels) == 0 {
		return Set{}, err
	}
	table.Presence, _ = s.Find(o.PresenceColumn) // nil for none
	var rows []Row
	for i, image := range table.Files.Cells {
		rows = append(rows, Row{Index: i, Image: int(image)})
	}
	return Read([]Table{table}, rows, o, job.CurrentDataRules)
}

// shown lists each example's class, or its several classes in brackets.
func shown(s Set) string {
	var examples []string
	for _, e := range s.Examples {
		if s.Targets.Sets == nil {
			examples = append(examples, s.Classes[e.Label])
			continue
		}
		var names []string
		for _, class := range s.Targets.Sets[e.Label] {
			names = append(names, s.Classes[class])
		}
		examples = append(examples, "["+strings.Join(names, "+")+"]")
	}
	return strings.Join(examples, "/")
}

// column returns a table with these labels.
func column(cells ...string) string {
	text := "f=label"
	for i, cell := range cells {
		text += fmt.Sprintf("/%d=%s", i, cell)
	}
	return text
}

const pets = "[cat+dog]/[cat]/[dog]"

var cases = map[string]struct{ table, column, separator, want, says string }{
	"names with spaces": {table: column("golden retriever", "labrador retriever", "pug"), want: "golden retriever/labrador retriever/pug", says: "--label-separator space"},
	"names with commas": {table: column("tench, Tinca", "pug"), want: "tench, Tinca/pug", says: "as one class"},
	"words": {
		table: column("clear primary", "clear primary water", "haze primary", "haze primary water", "clear water", "cloudy"),
		want:  "[clear+primary]/[clear+primary+water]/[haze+primary]/[haze+primary+water]/[clear+water]/[cloudy]", says: "as several labels",
	},
	"cards":          {table: column("ace of spades", "two of spades", "ace of hearts", "two of hearts", "joker"), says: "--label-separator none"},
	"too few words":  {table: column("clear primary", "primary", "haze primary"), says: "may be one class or several"},
	"one, as told":   {table: column("hot dog", "dog"), separator: "none", want: "hot dog/dog"},
	"several, told":  {table: column("cat dog", "cat", ""), separator: "space", want: "[cat+dog]/[cat]/[]", says: "empty cells"},
	"numbers":        {table: column("3 10", "2"), want: "[10+3]/[2]"},
	"bars":           {table: column("dog|cat", "cat", "dog"), want: pets},
	"commas":         {table: column("cat, dog", "cat", "dog"), want: pets},
	"lists":          {table: column(`["dog", "cat"]`, "['cat']", "('dog',)", "[]", "null"), want: pets + "/[]", says: "without a label are left out: 1 of 5"},
	"NumPy":          {table: column("['cat' 'dog']", "[cat]", "['dog']"), want: pets},
	"lists of one":   {table: column("['dog']", "['cat']"), want: "dog/cat"},
	"lists of marks": {table: column("[0, 1, 1]", "[1 0 0]"), want: "[1+2]/[0]"},
	"brackets":       {table: column("(none)", "cat"), want: "(none)/cat"},
	"objects":        {table: column(`{"box": [1]}`, "cat"), says: "neither a name nor a list"},
	"marks":          {table: "f=dog=cat=width/a=1=1=7/b=0=1.0=8/c=TRUE=false=9", want: pets},
	"CelebA":         {table: "f=dog=cat/a=1=1/b=-1=1/c=1=-1", want: pets},
	"crosses":        {table: "f=dog=cat/a=x=x/b==x/c=x", want: pets},
	"one mark":       {table: "f=dog=cat=ox/a=1=0=0/b=0=1=0/c", want: "dog/cat", says: "row 5 of t.csv"},
	"no mark":        {table: "f=dog=cat/a=1=0/b=0=1/c=0=0", want: "[dog]/[cat]/[]", says: "has none of the classes"},
	"uncertain":      {table: "f=dog=cat/a=1=0/b=-1=1", says: "--uncertain absent"},
	"a wrong mark":   {table: "f=dog=cat/a=1=0/b=0=1/c=0=1/d=0=1/e=2=0", says: `"2" in the column dog`},
	"rows":           {table: "f=label/a=cat/b=cat/a=dog/b=dog/c=ox/c=cat/d=ox", want: "[cat+dog]/[cat+dog]/[cat+ox]/[ox]", says: "from several rows"},
	"contradiction":  {table: "f=label/a=cat/b=cat/a=dog", says: `row 3 of t.csv and row 5 of t.csv both name "a"`},
	"rows, as told":  {table: "f=label/a=cat/b=cat/a=dog/c=dog", separator: "|", want: pets},
	"repeated":       {table: "f=label/a=cat/b=dog/a=cat", want: "cat/dog", says: "repeat an earlier one"},
	"no label":       {table: column("cat", "", "NaN", "dog"), want: "cat/dog", says: "left out"},
	"no labels":      {table: column("", "NaN"), says: "no row of t.csv has a label in label"},
	"spellings":      {table: column("Sea  lion", "sea lion", "sea lion", "1.0", "1"), want: "sea lion/sea lion/sea lion/1/1", says: `"Sea  lion" as "sea lion"`},
	"letters":        {table: column("a", "A"), want: "a/A", says: "different classes"},
	"two columns":    {table: "f=breed=colour/a=pug=red/b=pug=red/c=cur=tan", says: "--label-column breed"},
	"by heading":     {table: "f=breed=colour/a=pug=red/b=cur=tan", column: "Colour", want: "red/tan"},
	"by numbers":     {table: "f=one=two/a=dog=cat/b=cat/c=dog", column: "2,3", want: pets},
	"no such column": {table: column("cat"), column: "kind", says: `no column "kind": the columns are f`},
	"id and name":    {table: "f=class_id=class_name/a=0=pug/b=1=cur", want: "pug/cur"},
}

func TestRead(t *testing.T) {
	for name, c := range cases {
		set, err := read(t, c.table, c.column, c.separator)
		if said := fmt.Sprint(set.Notes, err); shown(set) != c.want || !strings.Contains(said, c.says) || (err != nil) != (c.want == "") {
			t.Errorf("%s: %q, %s; want %q, %s", name, shown(set), said, c.want, c.says)
		}
	}
}

func TestMeasurements(t *testing.T) {
	for form, want := range map[string]string{
		"0.%d1": "are numbers such as", "%d7": "are numbers such as", "%d kg": "are numbers such as", "n%d": "",
		"3,%d": "decimal comma", "%d,5": "decimal comma", "-1,0%d": "decimal comma", "1.20%d,25": "decimal comma",
	} {
		cells := []string{"3"}
		for i := range 30 {
			cells = append(cells, fmt.Sprintf(form, i))
		}
		set, err := read(t, column(cells...), "", "")
		ambiguity, _ := errors.AsType[*reading.Ambiguity](err)
		if ambiguity != nil && !ambiguity.Stops && ambiguity.Choices[1].Assumed {
			t.Errorf("%s is read as several labels", form)
		}
		if err = cmp.Or(err, set.CheckRepeats()); (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: error %v, want %q", form, err, want)
		}
	}
}

// FuzzRead checks that classes and sets are as a manifest needs them.
func FuzzRead(f *testing.F) {
	for _, c := range cases {
		f.Add(c.table, c.column, c.separator)
	}
	f.Fuzz(func(t *testing.T, table, column, separate string) {
		set, _ := read(t, table, column, separate)
		shown(set)
		if !slices.IsSorted(set.Classes) || len(slices.Compact(slices.Clone(set.Classes))) < len(set.Classes) || slices.Contains(set.Classes, "") {
			t.Errorf("classes %q", set.Classes)
		}
		for i, s := range set.Targets.Sets {
			if s == nil || !slices.Equal(s, sortedSet(slices.Clone(s))) || i > 0 && slices.Compare(set.Targets.Sets[i-1], s) >= 0 {
				t.Errorf("sets %d", set.Targets.Sets)
			}
		}
	})
}
