package weights

import (
	"fmt"
	"strings"
	"testing"

	"convoy/checkpoint"
	"convoy/data"
	"convoy/internal/cluster/state"
	"convoy/internal/data/core"
	"convoy/job"
	"convoy/models"
	"convoy/optim"
)

// givenHead returns weights whose output k has the weights and the bias k+1.
func givenHead(t *testing.T, outputs int, classes string) *Source {
	s := source(t, fmt.Sprintf("0=4x3x2x2 2=%dx4", outputs))
	for _, tensor := range s.Tensors[2:] {
		values := tensor.Value.Float32s()
		for i := range values {
			values[i] = float32(1 + i*outputs/len(values))
		}
	}
	if classes != "" {
		s.Classes = strings.Fields(classes)
	}
	return s
}

const threeClasses = "model: {layers: [{type: conv, out: 4, kernel: 2}, {type: flatten}, {type: linear, out: 3}]}"

// rowsOf loads a job, and returns which output of classifier each class has: 0 if it is new.
func rowsOf(t *testing.T, file, classes string, s *Source) (rows, record string) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	set, err := core.Import(data.Manifest{Name: "noise", Classes: 3, ClassNames: strings.Fields(classes), Channels: 3, Height: 2, Width: 2}, noise{}, noise{})
	must(err)
	f, err := job.Parse([]byte(file), "job.yaml", "data=noise")
	must(err)
	j, err := Load(f, set, s)
	must(err)
	net, err := models.ForRecipe(j.Recipe)
	must(err)
	first := &optim.State{Params: make([]float32, net.NumParams())}
	must(state.LoadWarmStartState(j.Recipe, j.Initial, first))
	last := layersOf(net, first.Params)[1]
	biases := last.tensor("bias").values
	for i, w := range last.tensor("weight").values {
		if w != biases[i/4] {
			t.Errorf("weight %d is %v, with the biases %v", i, w, biases)
		}
	}
	rows = fmt.Sprint(biases)
	if mean := last.tensor("input_mean"); mean != nil {
		rows = fmt.Sprint(biases, mean.values)
	}
	return rows, string(j.File.YAML())
}

func TestRowsFollowNames(t *testing.T) {
	for _, c := range []struct {
		outputs              int
		given, classes, want string
	}{
		{3, "c A b", "a b c", "[2 3 1]"},
		{5, "x c,see y a b", "a b c", "[4 5 2]"},
		{2, "c b", "a b c", "[0 2 1]"},
		{3, "x y z", "a b c", "[0 0 0]"},
		{3, "a y z", "a b c", "[0 0 0]"},
		{2, "c a b", "a b c", "[0 0 0]"},
		{3, "", "a b c", "[1 2 3]"},
		{3, "", "10 8 9", "[3 1 2]"},
		{11, "", "10 8 9", "[0 0 0]"},
	} {
		if got, _ := rowsOf(t, threeClasses, c.classes, givenHead(t, c.outputs, c.given)); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

// The statistics of a head belong to its inputs, and stay in their order when its rows move.
func TestStandardizedHeadKeepsItsStatistics(t *testing.T) {
	s := givenHead(t, 3, "c a b")
	s.Tensors = append(s.Tensors, checkpoint.NewNamed("2.input_mean", []int{4}, []float32{1, 2, 3, 4}))
	if got, _ := rowsOf(t, strings.Replace(threeClasses, "linear", "standardized_linear", 1), "a b c", s); got != "[2 3 1] [1 2 3 4]" {
		t.Errorf("biases and means %s", got)
	}
}

// TestRecordedHeadStays: a run's job file keeps a head that was taken by position, or not at all,
// but only for the run's own data.
func TestRecordedHeadStays(t *testing.T) {
	for _, earlier := range []string{"", "x y z"} {
		want, record := rowsOf(t, threeClasses, "a b c", givenHead(t, 3, earlier))
		if got, _ := rowsOf(t, record, "a b c", givenHead(t, 3, "c a b")); got != want {
			t.Errorf("rows %s, recorded were %s", got, want)
		}
		if got, _ := rowsOf(t, record, "b c d", givenHead(t, 3, "c a b")); got != "[3 1 0]" {
			t.Errorf("rows %s for other data", got)
		}
	}
}

func TestConvNeXtTakesImageNetInputs(t *testing.T) {
	m, err := models.Lookup("convnext-atto")
	if err != nil {
		t.Fatal(err)
	}
	net, _ := sketch(m)
	p := &mapping{recipient: net, part: part{file: net.layers}, taken: pairs{net.layers[0]: net.layers[0]}}
	if in, why := new(Source).normalisation(p, inputs{}, m.Name, ""); in.Normalize != job.NormalizeImageNet {
		t.Errorf("%s, %s", in.Normalize, why)
	}
}
