package infer

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"
	"math"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"testing/iotest"

	"go.uber.org/goleak"

	"convoy/digest"
	"convoy/internal/job/card"
	"convoy/internal/modelfile/statefile"
	"convoy/internal/numeric/floats"
	"convoy/job"
)

// No test closes a model, so this shows that none needs it.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// `TEST_LONG=1 go test ./train -run TestInfer -update` writes this model and the images.
const patternsFile = "testdata/patterns.safetensors"

var patternImages = []string{"testdata/bars.jpg", "testdata/checks.png", "testdata/stripes.jpg", "testdata/tall.png"}

// got returns a result that must have no error.
func got[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func patternsModel(o Options) *Model { return got(Open(patternsFile, o)) }

// changedModel returns the model of patternsFile with another card.
func changedModel(o Options, change func(*card.Card)) *Model {
	file := patternsModel(Options{}).file
	change(file.Card)
	return got(New(file, o))
}

// The same digest on every machine, from the files' bytes to the results.
func TestPinnedBits(t *testing.T) {
	for _, threads := range []int{1, 3} {
		m, all := patternsModel(Options{Threads: threads}), []byte{}
		for _, path := range patternImages {
			e := got(m.Explain(t.Context(), got(m.Prepare(t.Context(), File(path))), Best))
			a := got(m.PredictBytes(t.Context(), got(os.ReadFile(path))))
			if !slices.Equal(a.Scores, e.Scores) || e.Class != a.Best() {
				t.Errorf("%s: %+v, but explained %+v", path, a, e)
			}
			features := got(m.Embed(t.Context(), File(path))).Features
			all = append(all, floats.Bytes(slices.Concat(a.Scores, features, e.Evidence))...)
			for _, p := range a.Probabilities() {
				all = binary.LittleEndian.AppendUint64(all, math.Float64bits(p))
			}
		}
		if sum := digest.Of(all).String(); sum != "ed6dff39f30c6625a44c5432eb538a9faecada9c5cf40630b3ef3409322542b8" {
			t.Errorf("with %d threads the digest is %s", threads, sum)
		}
	}
}

func TestPrecision(t *testing.T) {
	for precision, want := range map[string]string{"": "fp32", "fp32": "fp32", "int16": "int16"} {
		if have := patternsModel(Options{Precision: precision}).Describe().Precision; have != want {
			t.Errorf("with the option %q the model computes in %q", precision, have)
		}
	}
	if _, err := Open(patternsFile, Options{Precision: "mixed"}); err == nil || !strings.Contains(err.Error(), "want fp32 or int16") {
		t.Errorf("mixed: %v", err)
	}
}

// onlyRead has files that cannot seek, like those of a compressed archive.
type onlyRead struct{ fs.FS }

func (o onlyRead) Open(name string) (fs.File, error) {
	f, err := o.FS.Open(name)
	return struct{ fs.File }{f}, err
}

func TestWaysToOpen(t *testing.T) {
	content := got(os.ReadFile(patternsFile))
	files := fstest.MapFS{"m": {Data: content}}
	want := got(patternsModel(Options{}).PredictFile(t.Context(), patternImages[0]))
	for i, m := range []*Model{
		got(Read(iotest.HalfReader(bytes.NewReader(content)), Options{})), got(OpenFS(files, "m", Options{})), got(OpenFS(onlyRead{files}, "m", Options{})),
	} {
		if a := got(m.PredictFile(t.Context(), patternImages[0])); !reflect.DeepEqual(a, want) {
			t.Errorf("way %d gives %+v, want %+v", i, a, want)
		}
	}
}

func TestOpenRefuses(t *testing.T) {
	for _, c := range []struct {
		path string
		o    Options
		want string
	}{
		{"testdata", Options{}, "model testdata: it is a folder"},
		{patternImages[0], Options{}, "not a safetensors file but an image"},
		{patternsFile, Options{Threads: -1}, "-1 threads"},
		{patternsFile, Options{MaxPixels: -1}, "-1 pixels"},
		{patternsFile, Options{Background: "blue"}, "choose white or black"},
	} {
		if m, err := Open(c.path, c.o); m != nil || err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s with %+v: %v, want %q", c.path, c.o, err, c.want)
		}
	}
	if _, err := Read(strings.NewReader("\x08\x07\x12\x06convoy"+strings.Repeat(" ", 99)), Options{}); err == nil || !strings.Contains(err.Error(), "ONNX file: convert") {
		t.Errorf("an ONNX file: %v", err)
	}
	if _, err := Open("absent", Options{}); !errors.Is(err, fs.ErrNotExist) {
		t.Error(err)
	}
}

// One flipped bit is found in the header, the parameters and the optimizer's slots.
func TestDamageIsDetected(t *testing.T) {
	content := got(os.ReadFile(patternsFile))
	if _, err := Read(bytes.NewReader(content[:len(content)-1]), Options{}); !errors.Is(err, statefile.ErrDamaged) {
		t.Errorf("a cut file: %v", err)
	}
	for at := len(content) - 1; at >= 0; at -= 97 {
		content[at] ^= 1
		if _, err := Read(bytes.NewReader(content), Options{}); err == nil {
			t.Errorf("byte %d of %d can change", at, len(content))
		}
		content[at] ^= 1
	}
}

func TestFileWithoutCard(t *testing.T) {
	m := patternsModel(Options{})
	file := m.file
	file.Card = nil
	old := got(got(New(file, Options{})).PredictFile(t.Context(), patternImages[1]))
	if want := got(m.PredictFile(t.Context(), patternImages[1])); !slices.Equal(old.Scores, want.Scores) || old.Best().Name != "1" {
		t.Errorf("%+v, want the scores of %+v", old.Top(3), want.Top(3))
	}
	file.Recipe.Input.Normalize = job.NormalizeSet
	if _, err := New(file, Options{}); err == nil || !strings.Contains(err.Error(), "mean and deviation") {
		t.Errorf("without the set's mean: %v", err)
	}
}

func TestAnswer(t *testing.T) {
	order := func(list []Class) (names string) {
		for _, c := range list {
			names += c.Name
		}
		return names
	}
	names, scores := []string{"a", "b", "c", "d"}, []float32{0, 2, 2, -1000}
	one := Answer{Scores: scores, outputs: outputsOf(&card.Card{Outputs: 4, Classes: names})}
	if order(one.Top(9)) != "bcad" || order(one.Top(2)) != "bc" || len(one.Top(-1)) != 0 || order(one.Labels()) != "b" ||
		math.Abs(one.Best().Probability-0.468311) > 1e-6 || one.Best().Label {
		t.Errorf("%+v", one.Top(4))
	}
	multi := Answer{Scores: scores, outputs: outputsOf(&card.Card{Outputs: 4, Classes: names, Several: true, Thresholds: []float32{-1, 2, 0, 0}})}
	if c := multi.Top(2)[1]; order(multi.Labels()) != "ca" || !c.Label || c.Threshold != 0.5 || math.Abs(c.Probability-0.880797) > 1e-6 {
		t.Errorf("%+v", multi.Top(4))
	}
	if none := (Answer{}); none.Best() != (Class{}) || len(none.Labels()) != 0 {
		t.Error("the zero Answer has classes")
	}
}
