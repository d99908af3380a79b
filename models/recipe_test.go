package models

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"convoy/digest"
	"convoy/job"
	"convoy/nn"
)

// TestListed builds the network that a recipe lists.
func TestListed(t *testing.T) {
	r := job.Recipe{Model: job.Listed, Data: job.Data{Name: "digits", Classes: 10, Channels: 1, Height: 28, Width: 28}, Layers: job.List(nn.Chain{
		nn.Conv{Out: 6, Kernel: 5, Pad: 2, Table: nn.Table{"XXXXXX"}},
		nn.Subsample{Max: true},
		nn.ReLU{},
		nn.Conv{Out: 8, Kernel: 3, Pad: 1, Groups: 2},
		nn.Sigmoid{},
		nn.MaxPool{Kernel: 3, Stride: 2, Pad: 1},
		nn.LRN{Size: 5, Alpha: 1e-4, Beta: 0.75, K: 2},
		nn.Inception{Conv1: 4, Reduce3: 2, Conv3: 3, Reduce5: 1, Conv5: 2, Proj: 5},
		nn.Tanh{},
		nn.ScaledTanh{},
		nn.AvgPool{Kernel: 2},
		nn.Flatten{},
		nn.Dropout{Rate: 0.5},
		nn.Linear{Out: 12},
		nn.GlobalAvgPool{},
		nn.Linear{Out: 10},
	})}
	net, err := ForRecipe(r)
	if err != nil {
		t.Fatal(err)
	}
	const want = "0 conv 6×28×28, 1 subsample 6×14×14, 2 relu 6×14×14, 3 conv 8×14×14, 4 sigmoid 8×14×14, 5 maxpool 8×7×7, 6 lrn 8×7×7, " +
		"7.0.0 conv 4×7×7, 7.0.1 relu 4×7×7, 7.1.0 conv 2×7×7, 7.1.1 relu 2×7×7, 7.1.2 conv 3×7×7, 7.1.3 relu 3×7×7, " +
		"7.2.0 conv 1×7×7, 7.2.1 relu 1×7×7, 7.2.2 conv 2×7×7, 7.2.3 relu 2×7×7, 7.3.0 maxpool 8×7×7, 7.3.1 conv 5×7×7, 7.3.2 relu 5×7×7, " +
		"7 inception 14×7×7, 8 tanh 14×7×7, 9 scaled_tanh 14×7×7, 10 avgpool 14×3×3, 11 flatten 126×1×1, 12 dropout 126×1×1, 13 linear 12×1×1, 14 gap 12×1×1, 15 linear 10×1×1"
	var got []string
	for _, l := range net.Layers() {
		got = append(got, fmt.Sprintf("%s %s %v", l.Name, l.Type, l.Out))
	}
	if s := strings.Join(got, ", "); s != want {
		t.Errorf("layers\n%s\nwant\n%s", s, want)
	}
}

// TestListedShapesThatDoNotMeet are errors that name the layer and the shapes.
func TestListedShapesThatDoNotMeet(t *testing.T) {
	for want, layers := range map[string]nn.Chain{
		"layer 1 (Linear 10), input 2×28×28: it takes a flat vector":              {nn.Conv{Out: 2, Kernel: 3, Pad: 1}, nn.Linear{Out: 10}},
		"the network ends in 1×28×28":                                             {nn.ReLU{}},
		"the network ends in 12 values, the data has 10 classes":                  {nn.Flatten{}, nn.Linear{Out: 12}},
		"the network has no parameters":                                           {nn.Flatten{}},
		"too small, the smallest that work are 40×40: layer 0 (MaxPool 40×40)":    {nn.MaxPool{Kernel: 40, Stride: 40}, nn.Flatten{}, nn.Linear{Out: 10}},
		"larger than the padded input 28×28; enlarge the images with --resize":    {nn.MaxPool{Kernel: 40}, nn.Linear{Out: 10}, nn.MaxPool{Kernel: 2}},
		"layer 0 (MaxPool 4096×4096), input 1×28×28: pooling window 4096×4096 is": {nn.MaxPool{Kernel: 4096, Stride: 4096}, nn.MaxPool{Kernel: 4096, Stride: 4096}, nn.Linear{Out: 10}},
		"its table has 2 rows for 1 channels of the input":                        {nn.Conv{Out: 3, Kernel: 3, Table: nn.Table{"XX.", ".XX"}}},
		"from 1 to 6 channels in 2 groups":                                        {nn.Conv{Out: 6, Kernel: 1, Groups: 2}},
		"parameters, at most 2147483647":                                          {nn.Flatten{}, nn.Linear{Out: 40000}, nn.Linear{Out: 40000}, nn.Linear{Out: 40000}, nn.Linear{Out: 10}},
	} {
		r := job.Recipe{Model: job.Listed, Data: job.Data{Name: "digits", Classes: 10, Channels: 1, Height: 28, Width: 28}, Layers: job.List(layers)}
		if _, err := ForRecipe(r); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v, want %q", layers, err, want)
		}
	}
}

// TestRefusedSizesNameResize follows the advice of each model that refuses an image, and of a list of layers.
func TestRefusedSizesNameResize(t *testing.T) {
	data := job.Data{Name: "digits", Classes: 10, Channels: 1, Height: 20, Width: 20}
	listed := job.List(nn.Chain{nn.MaxPool{Kernel: 40}, nn.Flatten{}, nn.Linear{Out: 10}})
	const designed, key = " for the size that the network was designed for", "; a job file has the key input.resize"
	for want, r := range map[string]job.Recipe{
		"; use --resize 65, or --resize 224" + designed + key:                {Model: "alexnet"},
		"; use --resize 32, or --resize 224" + designed + key:                {Model: "vgg11/4"},
		"; use --resize 63, or --resize 220" + designed + key:                {Model: "nin", Input: job.Input{Pad: 2}},
		"; use --resize 14 or --resize 28, or --resize 224" + designed + key: {Model: "dinov2-small"},
		"; use --resize 14x28 or --resize 28x42, or --resize 224":            {Model: "dinov2-small", Input: job.Input{Height: 20, Width: 30}},
		"; use --resize 224 or --resize 238" + key:                           {Model: "dinov2-small", Input: job.Input{Height: 225, Width: 225}},
		"; use --resize 14, or --resize 224":                                 {Model: "dinov2-small", Input: job.Input{Height: 8, Width: 8}},
		"; use --resize 40" + key:                                            {Model: job.Listed, Layers: listed},
	} {
		r.Data = data
		_, err := ForRecipe(r)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", r.Model, err, want)
			continue
		}
		for _, size := range regexp.MustCompile(`--resize (\d+)(?:x(\d+))?`).FindAllStringSubmatch(want, -1) {
			r.Input.Height, _ = strconv.Atoi(size[1])
			r.Input.Width, _ = strconv.Atoi(cmp.Or(size[2], size[1]))
			if _, err := ForRecipe(r); err != nil {
				t.Errorf("%s with %s: %v", r.Model, size[0], err)
			}
		}
	}
}

func TestInitial(t *testing.T) {
	r := job.Recipe{Model: "lenet-relu", Data: job.Data{Name: "digits", Classes: 10, Channels: 1, Height: 28, Width: 28}, Seed: 1, Optimizer: job.Optimizer{LR: 0.1, Momentum: 0.9}}
	sums := map[digest.Sum]bool{}
	for _, seed := range []uint64{1, 1, 2} {
		r.Seed = seed
		s, err := Initial(r)
		if err != nil {
			t.Fatal(err)
		}
		if len(s.Slots) != 1 || len(s.Slots[0]) != len(s.Params) || len(s.Layout) == 0 {
			t.Errorf("%d slots beside %d parameters of %d tensors, want the velocity", len(s.Slots), len(s.Params), len(s.Layout))
		}
		sums[s.Digest()] = true
	}
	if len(sums) != 2 {
		t.Errorf("%d states of two seeds, want 2", len(sums))
	}
	r.Model = "lenot"
	_, err := Initial(r)
	if err == nil || !strings.Contains(err.Error(), "lenot") {
		t.Errorf("error %v, want one that names lenot", err)
	}
}

// TestInit: a recipe says how weights begin, but not those of a model whose authors
// do.
func TestInit(t *testing.T) {
	r := job.Recipe{
		Model: job.Listed, Layers: job.List(nn.Chain{nn.Flatten{}, nn.Linear{Out: 10}}), Seed: 1,
		Data: job.Data{Name: "digits", Classes: 10, Channels: 1, Height: 28, Width: 28},
	}
	greatest := func() float64 {
		s, err := Initial(r)
		if err != nil {
			t.Fatal(err)
		}
		return float64(max(slices.Max(s.Params), -slices.Min(s.Params)))
	}
	// Of 7840 weights some lie near the bounds of a uniform distribution, and beyond
	// three deviations of a normal one.
	for init, bounds := range map[string][2]float64{
		"":            {0.99 * math.Sqrt(6./794), math.Sqrt(6. / 794)},
		job.InitLeCun: {0.99 * 2.4 / 784, 2.4 / 784},
		job.InitHe:    {3 * math.Sqrt(2./784), 6 * math.Sqrt(2./784)},
	} {
		r.Init = init
		if v := greatest(); v < bounds[0] || v > bounds[1]*(1+1e-6) {
			t.Errorf("init %q: the greatest weight is %v, want %v to %v", init, v, bounds[0], bounds[1])
		}
	}
	for _, name := range Names() {
		_, err := Of(job.Recipe{Model: name, Init: job.InitHe})
		own := name == "lenet5" || name == "lenet5-codes" || name == "alexnet-2012" || strings.HasPrefix(name, "vgg") ||
			strings.HasPrefix(name, "mobilenet") || strings.HasPrefix(name, "convnext") || strings.HasPrefix(name, "dinov2") ||
			name == "efficientnet-b0" ||
			slices.Contains(strings.Fields("resnet18 resnet34 resnet50 resnet20 resnet32 resnet56 densenet121"), name)
		if refused := err != nil && strings.Contains(err.Error(), "leave out model.init"); refused != own {
			t.Errorf("%s with he: %v", name, err)
		}
	}
	if _, err := Of(job.Recipe{Model: "vgg11/4", Init: job.InitLeCun}); err == nil {
		t.Error("vgg11/4 takes another beginning")
	}
}

func TestOfRefusesAuxiliaryClassifiersWhereThereAreNone(t *testing.T) {
	_, err := Of(job.Recipe{Model: "lenet", Auxiliary: true})
	if want := "model lenet has no auxiliary classifiers: leave out model.auxiliary"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%v, want %q", err, want)
	}
}

// TestLoss: a recipe's loss is the network's, and one that does not go with the
// model is refused with both names.
func TestLoss(t *testing.T) {
	r := job.Recipe{Model: "lenet", Data: job.Data{Name: "digits", Classes: 10, Channels: 1, Height: 28, Width: 28}}
	for loss, want := range map[string]string{
		job.LossAuto: "cross-entropy", job.LossCrossEntropy: "cross-entropy", job.LossSquaredDistance: "squared-distance",
	} {
		r.Loss = loss
		net, err := ForRecipe(r)
		if err != nil || net.Loss().String() != want {
			t.Errorf("loss %s: %v, error %v, want %s", loss, net.Loss(), err, want)
		}
	}
	r.Loss = job.LossRBF
	_, err := ForRecipe(r)
	if err == nil || !strings.Contains(err.Error(), "model lenet on data set digits: loss rbf: ") {
		t.Errorf("loss rbf: error %v, want one that names model and loss", err)
	}
}
