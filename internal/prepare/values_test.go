package prepare

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/data/preprocess"
	"convoy/internal/job/card"
	"convoy/internal/job/reading"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

// deepFile returns a 16-bit file of 32 × 32 values from low to low + 1,023.
func deepFile(low int) []byte {
	file := []byte("P5 32 32 65535\n")
	for i := range 1024 {
		file = binary.BigEndian.AppendUint16(file, uint16(low+(i*(2*low+1))%1024))
	}
	return file
}

// deepFiles has dim and bright training images, one hot pixel, and far brighter test images.
func deepFiles() map[string][]byte {
	files := map[string][]byte{"test/dim/0.pgm": deepFile(30_000), "test/bright/0.pgm": deepFile(40_000)}
	for i := range 10 {
		files[fmt.Sprintf("train/dim/%d.pgm", i)], files[fmt.Sprintf("train/bright/%d.pgm", i)] = deepFile(210+i), deepFile(2010+i)
	}
	hot := files["train/dim/0.pgm"]
	hot[len(hot)-2] = 0xff
	return files
}

func opened(t *testing.T, o Opener, dir string, settings ...string) (job.File, *data.Set, error) {
	f, err := job.ParseOverrides(append([]string{"model=lenet", "data.dir=" + dir}, settings...)...)
	if err != nil {
		t.Fatal(err)
	}
	set, err := o.Data(t.Context(), &f)
	return f, set, err
}

func TestTheWindowComesFromTheTrainingImages(t *testing.T) {
	dir := datafiles.Write(t, deepFiles())
	f, set, err := opened(t, Opener{}, dir)
	if err != nil {
		t.Fatal(err)
	}
	if notes := strings.Join(set.Notes, "\n"); f.Data.Layout.Intensity != "200:3100" || !strings.Contains(notes, "200 to 3100") || !strings.Contains(notes, "outside the intensity window") {
		t.Errorf("the job file has %q, and the notes are %q", f.Data.Layout.Intensity, notes)
	}
	if again, err := (Opener{}).Data(t.Context(), &f); err != nil || again.Manifest.Digest() != set.Manifest.Digest() {
		t.Errorf("the completed file opens another set: %v", err)
	}
	network := Opener{values: job.Values{Intensity: job.Intensity{High: 9}}}
	// These windows make all images white, and so copies of each other.
	for setting, want := range map[string]string{"seed=1": "0:9", "data.intensity=1:2": "1:2"} {
		if f, _, err := opened(t, network, dir, setting, "data.copies=ignore"); err != nil || f.Data.Layout.Intensity != want {
			t.Errorf("for a network with a window, %s gives %q: %v", setting, f.Data.Layout.Intensity, err)
		}
	}
}

func TestAPredictionRepeatsTheWindow(t *testing.T) {
	files := deepFiles()
	files["test/bright/0.pgm"] = deepFile(2000)
	dir := datafiles.Write(t, files)
	j := resolved(t, Opener{}, "data.dir="+dir, "input.resize=32")
	in := card.New(j.Recipe, 0, j.Recipe.Input, nil, []float64{0}, []float64{1}).Input
	steps, err := preprocess.ForFiles(in, preprocess.Options{})
	if err != nil {
		t.Fatal(err)
	}
	var got preprocess.Fitted
	if err := steps.File(t.Context(), new(preprocess.Work), &got, deepFile(2000)); err != nil {
		t.Fatal(err)
	}
	want := make([]byte, 1024)
	if j.Set.Test.Example(0, want); string(got.Pixels) != string(want) || want[0] != 158 {
		t.Errorf("the prediction sees %v, and the test %v", got.Pixels[:8], want[:8])
	}

	j.Recipe.Data.Values = job.Values{}
	if _, err := (Opener{}).ForRecipe(t.Context(), job.Source{Dir: dir}, j.Recipe); err == nil || !strings.Contains(err.Error(), "--intensity") {
		t.Errorf("a network without a window is evaluated: %v", err)
	}
}

func TestMixedDepthsGetAQuestion(t *testing.T) {
	dir := datafiles.Write(t, deepFiles())
	for _, class := range []string{"dim", "bright"} {
		for _, split := range []string{"train", "test"} {
			if err := os.WriteFile(filepath.Join(dir, split, class, "8.pgm"), []byte("P5 32 32 255\n"+strings.Repeat(class+split, 200)), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	_, _, err := opened(t, Opener{}, dir)
	question, is := errors.AsType[*reading.Ambiguity](err)
	if !is || !strings.Contains(question.Question, "4 8-bit") || len(question.Choices) != 2 {
		t.Fatalf("got %v", err)
	}
	for _, c := range question.Choices {
		if _, set, err := opened(t, Opener{}, dir, "data.intensity="+c.Add.Intensity); err != nil || set.Manifest.Train != 20 {
			t.Errorf("%s: %v", c.Add, err)
		}
	}
	if set, err := data.Stream(t.Context(), "skipping", dir, data.Options{SkipBroken: true}); err != nil || set.Manifest.Train != 2 || set.Close() != nil {
		t.Errorf("leaving out broken files does not leave out the deeper ones: %v", err)
	}
}

func TestSkippedFilesHaveNoSayInTheSize(t *testing.T) {
	files := map[string][]byte{}
	for i := range 8 {
		files[fmt.Sprintf("%d/%d.pgm", i%2, i)] = fmt.Appendf(nil, "P5 1 1 255\n%c", 'a'+i)
	}
	digestOf := func() string {
		set, err := data.Stream(t.Context(), "skipping", datafiles.Write(t, files), data.Options{SkipBroken: true})
		if err != nil {
			t.Fatal(err)
		}
		if err := set.Close(); err != nil {
			t.Fatal(err)
		}
		return set.Manifest.Digest().String()
	}
	want := digestOf()
	files["0/deep.pgm"], files["1/bands.pam"] = deepFile(0), []byte("P7\nWIDTH 2\nHEIGHT 1\nDEPTH 5\nMAXVAL 255\nENDHDR\nabcdefghij")
	if digestOf() != want {
		t.Error("files that are left out change the set")
	}
}
