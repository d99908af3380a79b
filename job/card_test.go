package job_test

import (
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"convoy/digest"
	"convoy/internal/job/card"
	"convoy/internal/migrate"
	"convoy/job"
)

var (
	digits = job.Data{Train: 8, Test: 8, Classes: 2, Channels: 1, Height: 28, Width: 28}
	photos = job.Data{Train: 8, Test: 8, Classes: 2, Channels: 3, Height: 64, Width: 64, Photos: job.Reduction{Side: 74, Background: "black"}}
	ranged = job.Input{Pad: 2, Normalize: job.NormalizeRange, Low: -0.1, High: 1.175}
	timm   = job.Input{Height: 64, Width: 64, Fit: job.FitCrop, CropPct: 0.875, Filter: job.FilterBicubic, Order: job.OrderBGR, Normalize: job.NormalizeSet}
)

func recipeOf(d job.Data) job.Recipe {
	f := job.Default()
	f.Epochs = 2
	return f.Recipe(d)
}

// cardOf has a mean and a deviation that need all digits of a float64.
func cardOf(d job.Data, in job.Input) *card.Card {
	all := func(v float64) []float64 { return slices.Repeat([]float64{v}, d.Channels) }
	return card.New(recipeOf(d), 0, in, []string{"<cat>", "\"dög\"\n"}, all(1.0/3), all(math.Sqrt(0.05)))
}

// samples have every field between them.
func samples() []*card.Card {
	figures, several := cardOf(digits, ranged), photos
	figures.Input.Figure.Box = 20
	several.Target = job.TargetSeveral
	chosen := cardOf(several, timm)
	chosen.Thresholds, chosen.Input.Views = []float32{-0.1, 1e-9}, card.Views{Flip: true, Shift: 1}
	nameless := cardOf(digits, job.Input{Height: 32, Width: 40, Normalize: job.NormalizeUnit})
	nameless.Classes = nil
	return []*card.Card{figures, chosen, cardOf(several, job.Input{Height: 32, Width: 32, Normalize: job.NormalizeUnit}), nameless}
}

func written(t testing.TB, c *card.Card) map[string]string {
	t.Helper()
	meta := map[string]string{}
	if err := c.Write(meta); err != nil {
		t.Fatal(err)
	}
	return meta
}

func TestReadsBack(t *testing.T) {
	steps := []string{"figure fit pad normalize", "reduce fit order normalize views", "reduce centre fit normalize", "stored fit normalize"}
	for i, c := range samples() {
		if got, err := card.Read(written(t, c)); err != nil || !reflect.DeepEqual(got, c) {
			t.Errorf("read %+v, %v; want %+v", got, err, c)
		}
		if got, want := strings.Join(c.Input.Steps(), " "), "orient background channels "+steps[i]; got != want {
			t.Errorf("steps %q, want %q", got, want)
		}
	}
	if c, err := card.Read(map[string]string{"format": "pt", card.ClassesKey: "many"}); c != nil || err != nil {
		t.Errorf("another program's metadata gives %+v, %v", c, err)
	}
}

// Replicas of two releases must write the same text: see the package's comment.
func TestTextGolden(t *testing.T) {
	const want = "176cb1afde45a0b010fb3c5cfefd95fb277706502380406387a1e3f214953121"
	text := ""
	for _, c := range samples() {
		meta := written(t, c)
		text += meta[card.InputKey] + "\n" + meta[card.ClassesKey] + "\n" + meta[card.OutputKey] + "\n"
	}
	if got := digest.Of([]byte(text)).String(); got != want {
		t.Errorf("digest %s, want %s, of\n%s", got, want, text)
	}
}

func TestViewsAreThoseOfTheState(t *testing.T) {
	r := recipeOf(digits)
	r.Evaluation = job.Evaluation{Flip: true, Views: job.ViewsLast}
	for step, want := range map[int]card.Views{r.Sequence().PerEpoch(): {}, r.Sequence().ModelStep(): {Flip: true}} {
		if got := card.New(r, step, ranged, nil, []float64{0}, []float64{1}).Input.Views; got != want {
			t.Errorf("state %d has the views %+v, want %+v", step, got, want)
		}
	}
}

func TestInfiniteThresholdsKeepTheirMeaning(t *testing.T) {
	c := samples()[1]
	c.Thresholds = []float32{float32(math.NaN()), float32(math.Inf(-1))}
	if got, err := card.Read(written(t, c)); err != nil || !slices.Equal(got.Thresholds, []float32{math.MaxFloat32, -math.MaxFloat32}) {
		t.Errorf("%+v, %v", got, err)
	}
}

// released is the metadata that an earlier release exported for the recipe of photos and timm.
var released = map[string]string{
	card.ClassesKey: `["a","b"]`,
	card.InputKey:   `{"channels":3,"height":64,"width":64,"pad":0,"mean":[0.5,0.25,0.125],"std":[1,2,3],"order":"bgr","fit":"crop","crop_pct":0.875,"crop_rounding":"even","filter":"bicubic"}`,
}

func TestEarlierExportsAreCompleted(t *testing.T) {
	if _, err := card.Read(released); err == nil {
		t.Error("an incomplete card is accepted")
	}
	r := recipeOf(photos)
	migrated := func() (*card.Card, error) {
		meta, err := migrate.Export(released, func(into map[string]string, mean, std []float64) error {
			return card.New(r, 0, timm, nil, mean, std).Write(into)
		})
		if err != nil {
			return nil, err
		}
		return card.Read(meta)
	}
	want := card.New(r, 0, timm, []string{"a", "b"}, []float64{0.5, 0.25, 0.125}, []float64{1, 2, 3})
	if got, err := migrated(); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v; want %+v", got, err, want)
	}
	r.Data.Classes = 3
	if _, err := migrated(); err == nil || !strings.Contains(err.Error(), "2 names for 3 classes") {
		t.Errorf("with another recipe: %v", err)
	}
	now := written(t, want)[card.InputKey]
	for field := range strings.SplitSeq(strings.Trim(released[card.InputKey], "{}"), `,"`) {
		if !strings.Contains(now, field) {
			t.Errorf("the released field %s is not in %s", field, now)
		}
	}
}

func TestCardFits(t *testing.T) {
	c := samples()[0]
	if err := c.Fits(1, 32, 32, 2); err != nil {
		t.Error(err)
	}
	for _, other := range [][4]int{{3, 32, 32, 2}, {1, 28, 32, 2}, {1, 32, 28, 2}, {1, 32, 32, 10}} {
		if c.Fits(other[0], other[1], other[2], other[3]) == nil {
			t.Errorf("it fits %v", other)
		}
	}
}

func TestHostileMetadata(t *testing.T) {
	for _, c := range []struct {
		sample               int
		key, old, new, cause string
	}{
		{0, card.InputKey, `{`, `[`, "input is not JSON"},
		{0, card.InputKey, `{`, `{` + strings.Repeat(" ", 16384), "want at most 16384"},
		{0, card.InputKey, `"height":28`, `"height":"tall"`, "input.height has the unexpected value"},
		{0, card.InputKey, `"height":28`, `"height":-1`, "want 1 to 16384"},
		{0, card.InputKey, `"height":28,"width":28`, `"height":16384,"width":16384`, "want at most 67108864"},
		{0, card.InputKey, `"pad":2`, `"pad":16000`, "with pad"},
		{0, card.InputKey, `"pad":2`, `"pad":4611686018427387904`, "input.pad"},
		{0, card.InputKey, `"channels":1`, `"channels":3`, "1 means and 1 deviations for 3 channels"},
		{0, card.InputKey, `"std":[0.22`, `"std":[0],"x":[0.22`, "no finite values"},
		{0, card.InputKey, `"box":20`, `"box":29`, "figure.box"},
		{0, card.InputKey, `"high":1.175`, `"high":-0.1`, "empty range"},
		{0, card.InputKey, `"normalize":"range"`, `"normalize":"auto"`, "input.normalize"},
		{0, card.InputKey, `"normalize":"range",`, ``, "input.normalize"},
		{0, card.InputKey, `"orient"`, `"orient","sharpen"`, "sharpen"},
		{1, card.InputKey, `"crop_pct":0.875`, `"crop_pct":0.001`, "crop_pct"},
		{1, card.InputKey, `"side":74`, `"side":99999`, "reduce.side"},
		{1, card.InputKey, `4:4:4`, `4:2:0`, "a downscaling method that this release does not support"},
		{1, card.InputKey, `"shift":1`, `"shift":64`, "views.shift"},
		{1, card.InputKey, `"black"`, `"\u001b[2J"`, `"\x1b[2J"`},
		{2, card.InputKey, `"centre":[64,64]`, `"centre":[64,0]`, "input.centre"},
		{3, card.InputKey, `"stored":[28,28]`, `"stored":[16384,16384]`, "input.stored"},
		{0, card.ClassesKey, `[`, `[1,`, "list of names"},
		{0, card.ClassesKey, `[`, `["third",`, "3 names for 2 classes"},
		{0, card.ClassesKey, `[`, `[` + strings.Repeat(`"",`, 65536), "more than 65536 names"},
		{0, card.OutputKey, `softmax`, `tanh`, "activation"},
		{0, card.OutputKey, `"classes":2`, `"classes":2,"logit_thresholds":[0,0]`, "without several labels"},
		{0, card.OutputKey, `"classes":2`, `"classes":2,"positive":2`, "want 0 or 1"},
		{1, card.OutputKey, `"classes":2`, `"classes":2,"positive":0`, "a positive class for a multi-label model"},
		{0, card.OutputKey, `softmax`, `rescale`, "but 0 scales"},
		{0, card.OutputKey, `"softmax"`, `"rescale","scales":[{"std":1}]`, "1 scales for 2 targets"},
		{0, card.OutputKey, `"softmax"`, `"rescale","scales":[{"std":1},{"std":0}]`, "the deviation 0"},
		{1, card.OutputKey, `"logit_thresholds":[`, `"logit_thresholds":[1,`, "3 thresholds for 2 classes"},
		{3, card.OutputKey, `"classes":2`, `"classes":4000000000`, "want 1 to 65536"},
	} {
		meta := written(t, samples()[c.sample])
		meta[c.key] = strings.Replace(meta[c.key], c.old, c.new, 1)
		if _, err := card.Read(meta); err == nil || !strings.Contains(err.Error(), c.cause) {
			t.Errorf("%.50s in %s: %v; want an error with %s", c.new, c.key, err, c.cause)
		}
	}
}

// FuzzCardRead: a card that Read accepts can be written, and is the same when it is read again.
func FuzzCardRead(f *testing.F) {
	f.Add(released[card.InputKey], released[card.ClassesKey], `{}`)
	for _, c := range samples() {
		meta := written(f, c)
		f.Add(meta[card.InputKey], meta[card.ClassesKey], meta[card.OutputKey])
	}
	f.Fuzz(func(t *testing.T, input, classes, output string) {
		c, err := card.Read(map[string]string{card.InputKey: input, card.ClassesKey: classes, card.OutputKey: output})
		if err != nil {
			return
		}
		meta := written(t, c)
		if again, err := card.Read(meta); err != nil || !maps.Equal(written(t, again), meta) {
			t.Errorf("%v is read as %+v, %v", meta, again, err)
		}
	})
}
