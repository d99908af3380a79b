package formats_test

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"convoy/data"
	"convoy/internal/test/datafiles"
)

// sortedColumns is a table with its columns in the alphabet's order.
func sortedColumns(text string) (sorted string) {
	var rows [][]string
	for row := range strings.SplitSeq(strings.TrimSpace(text), "\n") {
		rows = append(rows, strings.Split(row, ","))
	}
	order := make([]int, len(rows[0]))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return strings.Compare(rows[0][a], rows[0][b]) })
	for _, row := range rows {
		var cells []string
		for _, i := range order {
			cells = append(cells, row[i])
		}
		sorted += strings.Join(cells, ",") + "\n"
	}
	return sorted
}

func inUTF16(text string, order binary.AppendByteOrder) (b []byte) {
	for _, u := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, u)
	}
	return b
}

// TestTables: a table gives the same set however it was saved.
func TestTables(t *testing.T) {
	labels := []int{2, 0, 1, 2, 1, 0}
	plain := datafiles.TableOf(labels, datafiles.LabelFirst)
	headed := datafiles.TableHeader + plain
	want, err := data.Open("mine", datafiles.Write(t, map[string][]byte{"train.csv": []byte(headed)}))
	if err != nil {
		t.Fatal(err)
	}
	if m := want.Manifest; m.Classes != 3 || m.Channels != 1 || m.Height != 8 || m.Width != 8 || m.Train != 3 || m.Test != 3 {
		t.Errorf("manifest %+v", m)
	}
	each := func(from, to string) string { return strings.ReplaceAll(headed, from, to) }
	for name, text := range map[string]string{
		"no header": plain,
		"CRLF":      each("\n", "\r\n"), "semicolons": each(",", ";"), "tabs": each(",", "\t"), "spaces after commas": each(",", ", "),
		"only spaces": strings.ReplaceAll(plain, ",", "  "), "byte-order mark": "\ufeff" + headed,
		"UTF-16":         string(inUTF16("\ufeff"+headed, binary.LittleEndian)),
		"UTF-16, big":    string(inUTF16("\ufeff"+headed, binary.BigEndian)),
		"UTF-16, bare":   string(inUTF16(headed, binary.LittleEndian)),
		"quoted":         `"` + strings.ReplaceAll(each(",", `","`), "\n", "\"\n\"") + `"`,
		"title":          "My digits\n\n" + headed,
		"padded title":   "My digits" + strings.Repeat(",", 64) + "\n" + headed,
		"empty rows":     each("\n", "\n\n") + strings.Repeat(",", 64) + "\n",
		"separator last": each("\n", ",\n"), "separator named": "sep=;\n" + each(",", ";"),
		"fractions": datafiles.TableOf(labels, func(i int, l string, p []string) []string {
			return datafiles.LabelFirst(i, l+".0", append(p[:63:63], p[63]+".000"))
		}),
		"decimal commas": strings.ReplaceAll(strings.ReplaceAll(plain, ",", ";"), ";", ",0;"),
		"packed":         string(datafiles.Gzip(t, []byte(headed))),
		"old Mac":        each("\n", "\r"),
		"sorted columns": sortedColumns(headed),
		"pandas": func() string {
			names := ""
			for i := range 65 {
				names += fmt.Sprintf(",%d", i)
			}
			return names + "\n" + datafiles.TableOf(labels, func(i int, l string, p []string) []string { return append([]string{fmt.Sprint(i), l}, p...) })
		}(),
		"pandas, no index": func() string {
			names := "0"
			for i := range 64 {
				names += fmt.Sprintf(",%d", i+1)
			}
			return names + "\n" + plain
		}(),
		"label last":       datafiles.TableOf(labels, func(_ int, l string, p []string) []string { return append(p, l) }),
		"index column":     "," + datafiles.TableHeader + datafiles.TableOf(labels, func(i int, l string, p []string) []string { return append([]string{fmt.Sprint(1000 + i), l}, p...) }),
		"index, no header": datafiles.TableOf(labels, func(i int, l string, p []string) []string { return append([]string{fmt.Sprint(1000 + i), l}, p...) }),
	} {
		t.Run(name, func(t *testing.T) {
			set, err := data.Open("mine", datafiles.Write(t, map[string][]byte{"train.csv": []byte(text)}))
			if err != nil {
				t.Fatal(err)
			}
			if set.Manifest.Digest() != want.Manifest.Digest() {
				t.Errorf("another set: %+v", set.Manifest)
			}
		})
	}
}

// TestTableSplits: files are told apart by their names, and one file may be named.
func TestTableSplits(t *testing.T) {
	train, test := datafiles.TableOf([]int{0, 1, 0, 1}, datafiles.LabelFirst), datafiles.TableOf([]int{1, 0}, datafiles.LabelFirst)
	dir := datafiles.Write(t, map[string][]byte{"mnist_train.csv": []byte(train), "mnist_test.csv": []byte(test), "sample_submission.csv": []byte("ImageId,Label\n1,0\n")})
	set, err := data.Open("mnist", dir)
	if err != nil || set.Manifest.Train != 4 || set.Manifest.Test != 2 || set.Manifest.Validation != nil {
		t.Fatalf("%v, %+v", err, set)
	}
	one, err := data.Open("mnist", dir+"/mnist_train.csv")
	if err != nil || one.Manifest.Train != 2 || one.Manifest.Validation == nil {
		t.Errorf("one file: %v, %+v", err, one)
	}
	// Kaggle's test images have no labels: they are left out, and named.
	unlabelled := datafiles.TableOf([]int{1, 0}, func(_ int, _ string, p []string) []string { return p })
	s, err := data.OpenWith(t.Context(), "digits2", datafiles.Write(t, map[string][]byte{"train.csv": []byte(train), "test.csv": []byte(unlabelled)}), data.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if len(s.Notes) != 1 || !strings.Contains(s.Notes[0], "test.csv left out: it has no labels") {
		t.Errorf("left out %v", s.Notes)
	}
	_, err = data.Open("mnist", datafiles.Write(t, map[string][]byte{"a.csv": []byte(train), "b.csv": []byte(test)}))
	datafiles.CheckError(t, err, []string{"a.csv and b.csv", "may both be meant"})
}

// TestTableLabels: labels with gaps are classes by name, as in the sign language's
// alphabet, where J and Z are movements.
func TestTableLabels(t *testing.T) {
	set, err := data.Open("signs", datafiles.Write(t, map[string][]byte{
		"train.csv": []byte(datafiles.TableOf([]int{8, 10, 0}, datafiles.LabelFirst)), "test.csv": []byte(datafiles.TableOf([]int{10}, datafiles.LabelFirst)),
	}))
	if err != nil {
		t.Fatal(err)
	}
	if names := set.Manifest.ClassNames; !slices.Equal(names, []string{"0", "8", "10"}) || set.Test.Example(0, make([]byte, 64)) != 2 {
		t.Errorf("classes %v", names)
	}
}

// TestTableColours: a pixel's colours stand together or in planes; both are found.
func TestTableColours(t *testing.T) {
	var interleaved, planes strings.Builder
	for i := range 4 {
		a, b := []string{fmt.Sprint(i % 2)}, []string{fmt.Sprint(i % 2)}
		for at := range 192 {
			a = append(a, fmt.Sprint(datafiles.Cell(i, at/24, at/3%8, at%3)%256))
			b = append(b, fmt.Sprint(datafiles.Cell(i, at%64/8, at%8, at/64)%256))
		}
		interleaved.WriteString(strings.Join(a, ",") + "\n")
		planes.WriteString(strings.Join(b, ",") + "\n")
	}
	var digests []string
	for _, text := range []string{interleaved.String(), planes.String()} {
		set, err := data.Open("mine", datafiles.Write(t, map[string][]byte{"train.csv": []byte(text)}))
		if err != nil || set.Manifest.Channels != 3 {
			t.Fatalf("%v, %+v", err, set)
		}
		digests = append(digests, set.Manifest.Digest().String())
	}
	if digests[0] != digests[1] {
		t.Errorf("digests %v", digests)
	}
}

// TestTableOfValidation: a third table is the validation split, if its labels are the set's.
func TestTableOfValidation(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	table := func(labels ...int) []byte { // of noise, so that no row is a copy of another
		return []byte(datafiles.TableHeader + datafiles.TableOf(labels, func(i int, label string, pixels []string) []string {
			for at := range pixels {
				pixels[at] = fmt.Sprint(random.IntN(256))
			}
			return datafiles.LabelFirst(i, label, pixels)
		}))
	}
	for label, want := range map[int]int{1: 3, 7: 0} {
		set, err := data.Open("mine", datafiles.Write(t, map[string][]byte{"train.csv": table(0, 1, 0, 1), "valid.csv": table(0, label, 0), "test.csv": table(1, 0)}))
		if err != nil {
			t.Fatal(err)
		}
		if m := set.Manifest; m.Train != 4 || m.Val != want || m.Test != 2 || m.Classes != 2 || strings.Contains(fmt.Sprint(set.Notes), "validation examples left out") == (want > 0) {
			t.Errorf("label %d: manifest %+v, notes %q", label, m, set.Notes)
		}
	}
}

func TestTableErrors(t *testing.T) {
	good := datafiles.TableHeader + datafiles.TableOf([]int{0, 1, 0, 1}, datafiles.LabelFirst)
	for name, c := range map[string]struct {
		text string
		want []string
	}{
		"no pixel":    {strings.Replace(good, "\n1,1,", "\n1,x,", 1), []string{"train.csv: row 3, column 2", `"pixel0"`, `is "x"`, "0 to 255"}},
		"too bright":  {strings.Replace(good, ",63\n", ",256\n", 1) + strings.Replace(datafiles.TableOf([]int{1}, datafiles.LabelFirst), ",70\n", ",256\n", 1), []string{"row 6, column 65", `is "256"`}},
		"a part":      {strings.Replace(good, "\n1,1,3,", "\n1,1,0.5,", 1), []string{"row 3, column 3", `is "0.5"`}},
		"empty cell":  {strings.Replace(good, "\n1,1,3,", "\n1,1,,", 1), []string{"row 3, column 3", `is ""`}},
		"cut off":     {good[:len(good)-9], []string{"row 5 has", "cut off"}},
		"no square":   {strings.ReplaceAll(good, "\n", ",7,7\n"), []string{"66 values", "want a square"}},
		"remarks":     {strings.ReplaceAll(good, "\n", ",seen\n"), []string{"row 2, column 66", "remove columns"}},
		"only names":  {datafiles.TableHeader, []string{"no rows of numbers", "a row for each image"}},
		"only labels": {"label\n1\n", []string{"train.csv"}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := datafiles.Write(t, map[string][]byte{"train.csv": []byte(c.text)})
			_, err := data.Open("mine", dir+"/train.csv")
			datafiles.CheckError(t, err, c.want)
		})
	}
}
