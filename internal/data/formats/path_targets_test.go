package formats_test

import (
	"fmt"
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

func byFlags(line string) data.Options {
	r := flagsIn(line)
	return data.Options{Table: r.Table, Layout: r.Layout}
}

// atPaths returns pets with these paths, which have | between them.
func atPaths(t *testing.T, paths string) petFiles {
	files := petFiles{}
	for i, path := range strings.Split(paths, "|") {
		files[path+".png"] = datafiles.Grey(t, 2, 2, byte(10+20*i))
	}
	return files
}

// many returns n different images, whose paths name makes.
func many(t *testing.T, n int, name func(i int) string) petFiles {
	files := petFiles{}
	for i := range n {
		files[name(i)+".png"] = datafiles.Grey(t, 2, 2, byte(i))
	}
	return files
}

// said returns the error of a set, or its warnings and notes.
func (c petCase) said(t *testing.T) string {
	set, err := c.open(t)
	if err != nil {
		return err.Error()
	}
	return strings.Join(append(core.CautionsOf(set.Warnings).Lines(), set.Notes...), "\n")
}

func TestTargetsInPaths(t *testing.T) {
	const byName = "--target-column v --label-pattern ([^/]+)_"
	for _, c := range []struct{ paths, flags, want string }{
		{"15/a|07/a|3.5/b|-2/c", "--target-column v", "[15 7 3.5 -2]"},
		{"2024/15/1/a|2024/16/1/a|2024/17/2/a", "--target-column v", "[15 16 17]"},
		{"train/15/a|train/16/a|test/17/a|test/unknown", "--target-column v", "[15 16 17]"},
		{"x/15/a|x/16/a|y/17/a", "--target-column v --train-from x --test-from y", "[15 16 17]"},
		{"15/a|16/a|17/a|-1/a|unsure/a", "--target-column v --unlabelled -1", "[15 16 17]"},
		{"3.7_a|3,70_b|-0.5_c|12_d", byName, "[3.7 3.7 -0.5 12]"},
		{"1_a|2_b|3_c|-999.0_d|x_e", byName + " --unlabelled -999,x", "[1 2 3]"},
		{"1_a|2_b|x_e", byName, `x_e.png…"x"…--unlabelled x`},
		{"1_a|1_b", byName + " --unlabelled 1", "every path…--unlabelled"},
		{"1_a|2_b", "--target-column v,w --label-pattern (.)_", "only one number"},
		{"cat/a|dog/b", "--target-column v --labels none", "folders whose names are numbers…cat"},
	} {
		wantParts(t, petCase{files: atPaths(t, c.paths), o: byFlags(c.flags)}.numbers(t), c.want)
	}
}

func TestNumberedFoldersDoNotReplaceATable(t *testing.T) {
	files := atPaths(t, "0/a|1/b|2/c")
	files["a.csv"] = []byte("file,mass\n0/a.png,5\n1/b.png,6\n2/c.png,7")
	for flags, want := range map[string]string{"--target-column mass": "[5 6 7]", "--target-column maas": "maas", "--target-column v --labels none": "[0 1 2]"} {
		wantParts(t, petCase{files: files, o: byFlags(flags)}.numbers(t), want)
	}
}

func TestNumbersInPathsOfferTheFlags(t *testing.T) {
	for _, c := range []struct {
		name      func(i int) string
		want, not string
	}{
		{func(i int) string { return fmt.Sprint(15+i/3, "/", i) }, "30 different numbers…measurements…--target-column value…each number is a class", "[^/]"},
		{func(i int) string { return fmt.Sprint(i/3, "/", i) }, "30 different numbers…measurements…--target-column value", "each number is a class"},
		{func(i int) string { return fmt.Sprint(i/9, "/", i) }, "", "measurements"},
		{func(i int) string { return fmt.Sprintf("%.1f_meter%d_%04d", float64(i/3)/10, i%7, i) }, "0.0 in 0.0_meter…--target-column value…0.0, 0.1", "of 0, 1"},
		{func(i int) string { return fmt.Sprintf("%.2f", float64(i)/20) }, "0.00 in 0.00.png…--target-column value", "of 0, 1"},
		{func(i int) string { return fmt.Sprint(i%3, ".", i) }, "of 0, 1, 2", "--target-column"},
		{func(i int) string { return fmt.Sprintf("%s/%c%d", []string{"ill", "well"}[i%2], 'A'+i%3, i) }, `ill/A0.png and well/A…share "A"…'([A-Z]+)\d'`, "[^/"},
	} {
		said := petCase{files: many(t, 90, c.name)}.said(t)
		if wantParts(t, said, c.want); strings.Contains(said, c.not) {
			t.Errorf("%s: %q is in %s", c.name(0), c.not, said)
		}
	}
}

func TestSmallCountsOfferTheFlag(t *testing.T) {
	wantParts(t, petCase{files: weighed(t, ",", "0|1|2|3|0|1|2|3|1|1|2|2")}.said(t), "4 different numbers…--target-column mass")
}

func TestDeclaredCodesAreLeftOut(t *testing.T) {
	for _, c := range []struct{ cells, codes, want string }{
		{"1|-999|2|-999.0|3|-9.99e2", "-999", "[1 2 3]"},
		{"1|2,5|-1,0|9 999|3|?", "-1,9999,?", "[1 2.5 3]"},
		{"1%|2%|-1|3%", "-1", "[1 2 3]"},
		{"1|2|-1", job.TableNone, "[1 2 -1]"},
		{"1|2||-1", "-1", "--blank skip"},
		{"1|1.0", "1", "every row…--unlabelled"},
	} {
		wantParts(t, petCase{files: weighed(t, ";", c.cells), o: table(job.Table{TargetColumn: "mass", Unlabelled: c.codes})}.numbers(t), c.want)
	}
}

func TestOutliersInAnyTargetStopTheCommand(t *testing.T) {
	files, rows := many(t, 100, func(i int) string { return fmt.Sprint(i) }), "file,height,age\n"
	for i := range 100 {
		rows += fmt.Sprintf("%d.png,%d,%s\n", i, 150+i%40, map[bool]string{true: "-999.0", false: fmt.Sprint(20 + i%50)}[i < 3])
	}
	files["a.csv"] = []byte(rows)
	const targets = "--target-column height,age"
	wantParts(t, petCase{files: files, o: byFlags(targets)}.said(t), "age is -999 in 3 examples…(20 to 69)…--unlabelled -999…--unlabelled none")
	for codes, leftOut := range map[string]string{"-999": "[no_label]", job.TableNone: "[]"} {
		set, err := petCase{files: files, o: byFlags(targets + " --unlabelled " + codes)}.open(t)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(core.LeftOutReasons(set)); len(set.Warnings) > 0 || got != leftOut {
			t.Errorf("--unlabelled %s: warnings %v, and images left out for %s", codes, set.Warnings, got)
		}
	}
}

func TestOverviewShowsExamplesWithinItsRange(t *testing.T) {
	files, rows := many(t, 30, func(i int) string { return fmt.Sprint(i) }), "file,price,split\n"
	for i := range 30 {
		rows += fmt.Sprintf("%d.png,%d,%s\n", i, 10+i, map[bool]string{true: "test", false: "train"}[i < 2 || i >= 28])
	}
	files["a.csv"] = []byte(rows)
	set, err := petCase{files: files, o: byFlags("--target-column price")}.open(t)
	if err != nil {
		t.Fatal(err)
	}
	overview, err := set.Overview(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	wantParts(t, fmt.Sprint(overview.Lines()), "price (12 to 37,…in the training examples…2.png → price 12…27.png → price 37")
}
