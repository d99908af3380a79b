package prepare

import (
	"fmt"
	"image"
	"math/rand/v2"
	"testing"

	"convoy/internal/test/datafiles"
	"convoy/job"
)

// clinic has four images of each of 30 patients. Every third image has a near-duplicate among those of the next
// patient, and every tenth an exact one. With own, the table has a split that divides patients.
func clinic(t *testing.T, own bool) string {
	files, table := map[string][]byte{}, "file,patient_id,label,split\n"
	for i := range 120 {
		source := i
		if i >= 4 && (i%3 == 1 || i%10 == 4) {
			source = i - 4
		}
		random, m := rand.New(rand.NewPCG(uint64(source), 8)), image.NewGray(image.Rect(0, 0, 32, 32))
		levels := random.Uint64()
		for at := range m.Pix {
			m.Pix[at] = byte(40 + 150*(levels>>(at/128*8+at%32/4)&1))
			if source != i && i%10 != 4 && at%5 == 0 {
				m.Pix[at]++
			}
		}
		name, split := fmt.Sprintf("%d.png", i*37%120), "train"
		if own && (i >= 100 || i%16 == 0) {
			split = "test"
		}
		files[name], table = datafiles.PNG(t, m), table+fmt.Sprintf("%s,P%02d,%c,%s\n", name, i/4, 'a'+i/20%2, split)
	}
	files["labels.csv"] = []byte(table)
	return datafiles.Write(t, files)
}

// The digests are those of the manifests that release 8 makes for these records.
func TestRecordsWithoutRulesKeepTheirSplits(t *testing.T) {
	for _, c := range []struct {
		own          bool
		keys, digest string
	}{
		{false, "copies: together", "f733c21e98646dbc"},
		{false, "validation: 0.2", "8a03c4321573e7c1"},
		{false, "folds: 5", "e5ea2f34949cc042"},
		{true, "copies: together", "2669af20770db8fe"},
	} {
		dir := clinic(t, c.own)
		for rules, same := range map[string]bool{"": true, ", rules: 2": false} {
			f, err := job.Parse(fmt.Appendf(nil, "record: true\nmodel: lenet\ndata: {name: clinic, dir: %q, %s%s}\n", dir, c.keys, rules), "job.yaml")
			if err != nil {
				t.Fatal(err)
			}
			set, err := Opener{}.Data(t.Context(), &f)
			if err != nil {
				t.Fatal(err)
			}
			if got := set.Manifest.Digest().String()[:16]; (got == c.digest) != same {
				t.Errorf("%s%s gives the manifest %s, and release 8 %s", c.keys, rules, got, c.digest)
			}
		}
	}
}
