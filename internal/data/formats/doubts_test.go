package formats_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

// doubtful returns sets whose usual reading may be wrong.
func doubtful(t *testing.T) map[string]string {
	sets := map[string]string{}
	for name, files := range map[string]string{
		"Test":            inClasses + "; !Test/x{nn}.png",
		"val_images":      inClasses + "; !val_images/x{nn}.png",
		"masks":           inClasses + "; !{pet}/{nn}_mask.png",
		"names":           "batch{part}/{pet}_{nn}.png",
		"other labels":    inClasses + "; a.csv:file,weather|{nn}.png,fog{part}",
		"subfolders":      "0-6 {pet}/big {pet}/{nn}.png; 6-12 {pet}/small {pet}/{nn}.png",
		"a further split": "0-8 train/{pet}/{nn}.png; 8-12 later/{pet}/{nn}.png",
		"classes again":   "0-8 " + inClasses + "; 8-12 later/{pet}/{nn}.png",
		"lists":           inClasses + "; 0-8 treino.txt:|{pet}/{nn}.png; 8-12 teste.txt:|{pet}/{nn}.png",
		"split column":    "img/{nn}.png; a.csv:file,label,holdout|{nn}.png,{pet},h{part}",
		"two eyes":        "l{nn}.png; !r{nn}.png; a.csv:left,right,label|l{nn}.png,r{nn}.png,{pet}",
	} {
		sets[name] = laidOut(t, strings.Split(files, "; ")...)
	}
	counts, rows := many(t, 90, func(i int) string { return fmt.Sprint("d", i) }), "file,count\n"
	for i := range 90 {
		rows += fmt.Sprintf("d%d.png,%d\n", i, 3*(i%15))
	}
	counts["a.csv"] = []byte(rows)
	sets["counts"] = datafiles.Write(t, counts)
	sets["ages as folders"] = datafiles.Write(t, many(t, 90, func(i int) string { return fmt.Sprint(15+i/3, "/", i) }))
	channels := petFiles{}
	for i := range 12 {
		page := datafiles.TIFFPage{Width: 3, Pixels: append(make([]byte, 8), byte(20*i)), Tags: map[uint16]any{270: "ImageJ=1.11a\nimages=4\nchannels=4\n"}}
		channels[fmt.Sprintf("%c/%d.tif", 'a'+i/6, i)] = datafiles.TIFF(page, page, page, page)
	}
	sets["four channels"] = datafiles.Write(t, channels)
	return sets
}

// TestADoubtStopsUntilItIsAnswered: each choice has flags, and one of them gives the set that a stored job gets without any.
func TestADoubtStopsUntilItIsAnswered(t *testing.T) {
	for name, dir := range doubtful(t) {
		t.Run(name, func(t *testing.T) {
			_, err := data.Open("some", dir)
			question, asks := errors.AsType[*reading.Ambiguity](err)
			if !asks || len(question.Choices) < 2 {
				t.Fatalf("no question with several choices: %v", err)
			}
			describe := func(set *data.Set) string {
				m := set.Manifest
				return fmt.Sprint(m.ClassNames, m.Train+m.Val+m.Test, m.Channels)
			}
			usual, confirmed := describe(mustOpen(t, dir, data.Options{Recorded: true, Rules: job.FirstDataRules})), false
			for _, c := range question.Choices {
				set, err := openAs(t, dir, c.Add, false)
				if err != nil {
					t.Fatalf("with `%s`: %v", c.Add, err)
				}
				confirmed = confirmed || describe(set) == usual
				if again, err := openAs(t, dir, c.Add, true); err != nil || again.Manifest.Digest() != set.Manifest.Digest() {
					t.Errorf("a record with `%s` gives another set: %v", c.Add, err)
				}
			}
			if !confirmed {
				t.Errorf("no choice gives %s: %v", usual, question)
			}
		})
	}
}

// TestATableOfChangesIsNotPassedOver: the question stands although that table alone gives no set.
func TestATableOfChangesIsNotPassedOver(t *testing.T) {
	dir := laidOut(t, "img/{nn}.png", "a.csv"+byName, "0-2 b.csv:file,label|{nn}.png,cat")
	_, err := data.Open("some", dir)
	datafiles.CheckError(t, err, []string{"b.csv gives 1 of 2 images other labels", "merge them"})
	if set, err := openAs(t, dir, choiceWith(t, err, "a.csv is right"), false); err != nil || set.Warnings != nil {
		t.Errorf("%+v, %v", set, err)
	}
}

func TestAnExaminationListsTheQuestions(t *testing.T) {
	dir := laidOut(t, inClasses, "!{pet}/{nn}_mask.png")
	for exclude, want := range map[string]bool{"": true, job.TableNone: false} {
		e, err := data.Examine(t.Context(), "some", dir, data.Options{Layout: job.Layout{Exclude: exclude}})
		f := lists.Find(e.Findings, func(f core.Finding) bool { return f.Kind == reading.Ambiguous })
		if err != nil || f.Serious != want || strings.Contains(f.Remedy, "--exclude none") != want {
			t.Errorf("with --exclude %q: %+v, %v", exclude, f, err)
		}
	}
}

// TestQuestionsAboutFilesComeTogether: --exclude none would answer the second one unseen.
func TestQuestionsAboutFilesComeTogether(t *testing.T) {
	_, err := data.Open("some", laidOut(t, inClasses, "!{pet}/{nn}_mask.png", "!Test/x{nn}.png"))
	datafiles.CheckError(t, err, []string{"'*_mask.png'", "'./Test/*.png'"})
}

func TestOrdinarySetsRaiseNoDoubt(t *testing.T) {
	for _, files := range []string{
		"img/{nn}.png; a.csv:file,label,kids|{nn}.png,{pet},{cat}{part}",
		"img/{nn}.png; a.csv:file,label,modality|{nn}.png,{pet},CT{part}",
		"img/{nn}.png; a.csv:file,label|{nn}.png,{pet}; b.csv:file,photographer|{nn}.png,Ann{part}",
		"0-11 img/{nn}.png; !img/x.png; 0-11 a.csv:file,label\nx.png,NA|{nn}.png,{pet}",
		"cat/{nn}.png; 0-5 !dog/{nn}.png; !test tube/x{nn}.png",
		inClasses + "; {pet}/{nn}.xml=<box/>",
		inClasses + "; pets/" + inClasses,
	} {
		set, err := data.Open("some", laidOut(t, strings.Split(files, "; ")...))
		if err != nil {
			t.Errorf("%s: %v", files, err)
		} else if said := inFull(set.Warnings) + fmt.Sprint(set.Notes); strings.Contains(said, "may be splits") || strings.Contains(inFull(set.Warnings), "assumed") {
			t.Errorf("%s: %s", files, said)
		}
	}
}

func TestCodesInArrays(t *testing.T) {
	ages := make([]float64, 60)
	for i := range ages {
		ages[i] = float64(20 + i)
	}
	ages[7] = -999
	values, err := binary.Append(nil, binary.LittleEndian, ages)
	if err != nil {
		t.Fatal(err)
	}
	pixels := make([]byte, 4*len(ages))
	for i := range pixels {
		pixels[i] = byte(i / 4)
	}
	dir := datafiles.Write(t, petFiles{"x.npy": datafiles.NPY("|u1", false, pixels, 60, 2, 2), "y.npy": datafiles.NPY("<f8", false, values, 60)})
	r := flagsIn("--target-column age")
	_, err = openAs(t, dir, r, false)
	mustOpen(t, dir, data.Options{Table: r.With(choiceWith(t, err, "the values are right")).Table})
	set := mustOpen(t, dir, data.Options{Table: r.With(choiceWith(t, err, "-999 stands for")).Table})
	targets, err := core.TargetsOf(t.Context(), set)
	if err != nil || set.Train.Len()+set.Test.Len() != 59 {
		t.Fatalf("%+v, %v", set.Manifest, err)
	}
	for i := range set.Train.Len() {
		if age := targets.Value(set.Train.Example(i, pixels[:4])).Numbers[0]; age != ages[pixels[0]] || age < 0 {
			t.Errorf("image %d has the age %v", pixels[0], age)
		}
	}
}

func TestWidthsAreOneClass(t *testing.T) {
	for files, flags := range map[string]string{
		"0-4 NG/{nn}.png; 4-8 ＮＧ/{nn}.png; 8-12 OK/{nn}.png":                                          "",
		"0-4 train/NG/{nn}.png; 4-8 train/OK/{nn}.png; 8-10 test/ＮＧ/{nn}.png; 10-12 test/OK/{nn}.png": "",
		"0-4 NG_{nn}.png; 4-8 ＮＧ_{nn}.png; 8-12 OK_{nn}.png":                                          "--label-pattern (.+)_",
		"{nn}.png; 0-8 a.csv:file,label\n08.png,ＮＧ\n09.png,OK\n10.png,OK\n11.png,OK|{nn}.png,NG":      "",
		"0-6 NG/{nn}.png; 6-12 OK/{nn}.png; 0-1 convoy-corrections.csv:file,label|OK/06.png,ＮＧ":       "",
	} {
		dir, o := laidOut(t, strings.Split(files, "; ")...), byFlags(flags)
		if classes := mustOpen(t, dir, o).Manifest.ClassNames; !slices.Equal(classes, []string{"NG", "OK"}) {
			t.Errorf("%s: the classes are %q", files, classes)
		}
		o.Rules, o.Recorded = job.FirstDataRules, true
		if set, err := data.OpenWith(t.Context(), "some", dir, o); err == nil && set.Manifest.Classes != 3 && !strings.Contains(files, "corrections") {
			t.Errorf("%s: a stored job gets the classes %q", files, set.Manifest.ClassNames)
		}
	}
}

func TestCutOffJSON(t *testing.T) {
	const whole = `[ {"file": "0.png", "label": "dog", "n": -1.5e3, "tags": ["é", null]}, {"file": "1.png", "label": "c\u0061t", "ok": true} ]`
	dir := laidOut(t, "0-2 {n}.png")
	for end := 1; end < len(whole); end++ {
		if err := os.WriteFile(filepath.Join(dir, "a.json"), []byte(whole[:end]), 0o644); err != nil {
			t.Fatal(err)
		}
		if _, err := openAs(t, dir, flagsIn("--labels a.json"), false); !strings.Contains(fmt.Sprint(err), "cut off") {
			t.Errorf("%s: %v", whole[:end], err)
		}
	}
}

// TestTheListOfImagesReadsBack gives a set its own images.csv as the labels.
func TestTheListOfImagesReadsBack(t *testing.T) {
	files := petFiles{"loose.png": datafiles.Grey(t, 2, 2, 255)}
	classes := []string{"+ve", "-ve", "'+ve", "'Gala'", "'90s", "a\u200bb"}
	for i := range 60 {
		files[fmt.Sprintf("%s/=\u202a%d.png", classes[i%len(classes)], i)] = datafiles.Grey(t, 2, 2, byte(4*i))
	}
	dir := datafiles.Write(t, files)
	set := mustOpen(t, dir, data.Options{})
	list, err := os.Create(filepath.Join(t.TempDir(), "images.csv"))
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(core.WriteImageList(t.Context(), set, list, true), list.Close()); err != nil {
		t.Fatal(err)
	}
	got, want := mustOpen(t, dir, table(job.Table{Path: list.Name()})).Manifest, set.Manifest
	if !slices.Equal(got.ClassNames, want.ClassNames) || got.Train != want.Train || got.Test != want.Test {
		t.Errorf("%d and %d examples of %q, want %d and %d of %q", got.Train, got.Test, got.ClassNames, want.Train, want.Test, want.ClassNames)
	}
}

// TestWhichApostrophesStay: a stored job keeps the guards in its classes, and so does a table that Convoy has not written.
func TestWhichApostrophesStay(t *testing.T) {
	for _, c := range []struct {
		header string
		rules  job.DataRules
		want   string
	}{
		{"file,label,split", job.CurrentDataRules, "[+cat +dog]"},
		{"file,label,split", job.FirstDataRules, "['+cat '+dog]"},
		{"image,class,split", job.CurrentDataRules, "['+cat '+dog]"},
	} {
		dir := laidOut(t, "{nn}.png", "a.csv:"+c.header+"|{nn}.png,'+{pet},{split}")
		if got := fmt.Sprint(mustOpen(t, dir, data.Options{Rules: c.rules}).Manifest.ClassNames); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
