package commands

import (
	"fmt"
	"html"
	"os"
	"slices"
	"strings"
	"testing"

	"convoy/internal/evaluate/cautions"
	"convoy/internal/lists"
	"convoy/internal/test/skip"
	"convoy/test/clustertest"
)

// TestFrontEndsHaveTheSameCautions trains on patients of whom two are held out, with corrected labels, here and
// on a cluster. Python shows the JSON of `train` and `job status`.
func TestFrontEndsHaveTheSameCautions(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	table, corrections := "file,label,patient\n", "file,label\n"
	for i := range 160 {
		class := []string{"red", "green"}[i/8%2]
		glowing(t, fmt.Sprintf("set/%d.png", i), colourBits[class], 16, uint64(i))
		if i%8 == 0 {
			corrections += fmt.Sprintf("%d.png,%s\n", i, class)
			class = []string{"green", "red"}[i/8%2]
		}
		table += fmt.Sprintf("%d.png,%s,p%d\n", i, class, i/8)
	}
	must(t, os.WriteFile("set/labels.csv", []byte(table), 0o644))
	must(t, os.WriteFile("set/convoy-corrections.csv", []byte(corrections), 0o644))
	cautions := func(line string) []string {
		return lists.Map(printedAs[struct{ Cautions []cautions.Caution }](t, line).Cautions, func(c cautions.Caution) string { return c.Text })
	}
	const job = " --model lenet --resize 28 --lr 0.01 --batch 8 --epochs 2 --data set --label-column label --group-column patient --positive red --set checkpoint.best=none"
	want := cautions("train --threads 1 --out run" + job)
	for _, part := range []string{"With only 2 groups, such as patients, among the 16 test examples", "changed the labels of 2 of the 16 test examples"} {
		if !strings.Contains(strings.Join(want, "\n"), part) {
			t.Errorf("train lacks %q in %q", part, want)
		}
	}
	there := " --addr " + clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1}).Addresses()
	for _, line := range []string{
		"train --resume run", "job status run", "model eval run --positive red", "model eval run --positive red --data set",
		"job submit --watch --set name=twin" + job + there, "job status twin" + there, "model eval twin --positive red" + there,
	} {
		if got := cautions(line); !slices.Equal(got, want) {
			t.Errorf("%s:\n%q, want\n%q", line, got, want)
		}
	}
	for _, line := range []string{"train --resume run", "job status run", "model eval run"} {
		says(t, 0, line, want...)
	}
	for _, name := range []string{"run", "twin" + there} { // a report has the pages of the job and of its mistakes
		says(t, 0, "job report --overwrite --out report.html "+name)
		var got []string
		for _, rest := range strings.Split(string(contentOf(t, "report.html")), `<p class="caution">`)[1:] {
			text, _, _ := strings.Cut(rest, "</p>")
			got = append(got, html.UnescapeString(text))
		}
		if !slices.Equal(got, want) {
			t.Errorf("the report of %s:\n%q, want\n%q", name, got, want)
		}
	}
}
