package zoo_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"convoy/gradient"
	"convoy/internal/test/golden"
	"convoy/internal/zoo"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
	"convoy/optim"
)

// listOf is a golden case's list of layers, read as a job file's: PyTorch's layers
// say their number of input channels too, and name some things differently.
func listOf(t *testing.T, c golden.Case) nn.Chain {
	t.Helper()
	if c.Name == "model_other_layers" {
		return zoo.OtherLayers()
	}
	if c.Name == "model_convnext" {
		return zoo.SmallConvNeXt()
	}
	if c.Name == "model_dinov2" {
		return zoo.SmallDINOv2()
	}
	if c.Meta["layers"] == nil {
		return zoo.GoldenResNet(c)
	}
	var list []map[string]any
	for _, item := range c.Meta["layers"].([]any) {
		given, l := item.(map[string]any), map[string]any{}
		for name, value := range given {
			pair, _ := value.([]any)
			switch {
			case name == "in":
			case name == "c1":
				l["1x1"] = value
			case name == "c2":
				l["3x3_reduce"], l["3x3"] = pair[0], pair[1]
			case name == "c3":
				l["5x5_reduce"], l["5x5"] = pair[0], pair[1]
			case name == "c4":
				l["pool_proj"] = value
			case value == "scaled_tanh_1998":
				l["type"] = "scaled_tanh"
			default:
				l[name] = value
			}
		}
		list = append(list, l)
	}
	text, err := json.Marshal(list) // YAML includes JSON
	if err != nil {
		t.Fatal(err)
	}
	return parseLayers(t, string(text))
}

// parseLayers returns the network of a job file's list of layers.
func parseLayers(t *testing.T, text string) nn.Chain {
	t.Helper()
	f, err := job.Parse(fmt.Appendf(nil, "data: digits\nmodel: {layers: %s}\n", text), "job.yaml")
	if err != nil {
		t.Fatal(err)
	}
	network, err := f.Recipe(job.Data{}).Network()
	if err != nil {
		t.Fatal(err)
	}
	return network
}

// TestEveryLayerHasAGoldenCase in the repository: a new type of layer needs a line here.
func TestEveryLayerHasAGoldenCase(t *testing.T) {
	covered := map[string]bool{}
	for file, types := range map[string]string{
		"kernels/testdata/conv2d_00":                    "conv",
		"kernels/testdata/linear_0":                     "linear",
		"kernels/testdata/maxpool_08":                   "maxpool",
		"kernels/testdata/avgpool_08_incl":              "avgpool",
		"internal/zoo/testdata/geometry":                "adaptive_avgpool adaptive_maxpool pad",
		"kernels/testdata/lrn_2":                        "lrn",
		"kernels/testdata/dropout_mask":                 "dropout",
		"kernels/testdata/act_relu_1":                   "relu",
		"kernels/testdata/act_sigmoid_1":                "sigmoid",
		"kernels/testdata/act_tanh_1":                   "tanh",
		"kernels/testdata/act_scaled_tanh_1998_1":       "scaled_tanh",
		"nn/testdata/gap_0":                             "gap",
		"nn/testdata/batchnorm_01":                      "batchnorm",
		"nn/testdata/act_gelu":                          "gelu",
		"nn/testdata/act_silu":                          "silu",
		"nn/testdata/act_leaky_relu":                    "leaky_relu",
		"nn/testdata/act_hard_swish":                    "hard_swish",
		"nn/testdata/act_hard_sigmoid":                  "hard_sigmoid",
		"nn/testdata/squeeze_excite_hard":               "squeeze_excite",
		"nn/testdata/stochastic_depth":                  "stochastic_depth",
		"nn/testdata/shuffled_branches":                 "concat slice channel_shuffle",
		"nn/testdata/gate_of_values":                    "gate offset",
		"nn/testdata/gate_of_channels":                  "unflatten",
		"nn/testdata/channel_dropout":                   "channel_dropout",
		"nn/testdata/attention_odd":                     "attention",
		"nn/testdata/position_embedding_oblong":         "position_embedding",
		"nn/testdata/token_pool":                        "token_pool",
		"nn/testdata/standardized_linear":               "standardized_linear",
		"internal/zoo/testdata/model_convnext":          "layernorm layer_scale",
		"internal/zoo/testdata/model_inception_block":   "inception",
		"internal/zoo/testdata/model_resnet_bottleneck": "residual block",
		"internal/zoo/testdata/model_other_layers":      "whiten groupnorm multiply relu6 subsample dense_block widen flatten",
	} {
		golden.Load(t, "../../"+file+".safetensors")
		for _, name := range strings.Fields(types) {
			covered[name] = true
		}
	}
	for _, name := range nn.Types() {
		if !covered[name] {
			t.Errorf("layer %s has no golden case", name)
		}
	}
}

// seeing is the identity for flat vectors, and appends those that pass it to seen.
func seeing(seen *[]float32) nn.Layer {
	return nn.Custom{Build: func(in nn.Shape) (nn.Function, error) {
		return nn.Function{
			Out:      in,
			Forward:  func(_ [][]float32, x, y []float32) { *seen = append(*seen, x...); copy(y, x) },
			Backward: func(_ [][]float32, _, _, gy, gx []float32, _ [][]float32) { copy(gx, gy) },
		}, nil
	}}
}

// trainingLogits returns the outputs of a case's network during training.
func trainingLogits(t *testing.T, c golden.Case, in nn.Shape, o nn.Options, params []float32, b nn.Batch) (logits []float32) {
	net, err := nn.Build(nn.Chain{listOf(t, c), seeing(&logits)}, in, o)
	if err != nil {
		t.Fatal(err)
	}
	net.NewPass(kernels.NewPool(1)).Gradient(params, b, make([]float32, len(params)))
	return logits
}

// pyTorchName turns a tensor's name in an inception block into the golden
// files': layer 0.1.2 is the second convolution of the second branch, b2_2.
func pyTorchName(name string) string {
	for from, to := range map[string]string{
		".0.0.": ".b1_1.", ".1.0.": ".b2_1.", ".1.2.": ".b2_2.", ".2.0.": ".b3_1.", ".2.2.": ".b3_2.", ".3.1.": ".b4_2.",
	} {
		if i := strings.Index(name, from); i > 0 && !strings.HasPrefix(name, "layer") && !strings.HasPrefix(name, "stages") {
			return name[:i] + to + name[i+len(from):]
		}
	}
	return name
}

// TestGoldenModel follows PyTorch through whole networks, listed as in a job file:
// logits, loss, the first gradient, and three steps of SGD.
func TestGoldenModel(t *testing.T) {
	for _, o := range []nn.Options{{}, {Direct: true}} {
		t.Run(fmt.Sprintf("direct %t", o.Direct), func(t *testing.T) {
			golden.Each(t, "model_*", func(t *testing.T, c golden.Case) { testGoldenModel(t, c, o) })
		})
	}
}

func testGoldenModel(t *testing.T, c golden.Case, o nn.Options) {
	bound := 1e-4 // Winograd's
	if o.Direct {
		bound = 5e-5
	}
	dims := c.Dims("x")
	n := dims[0]
	net, err := nn.Build(listOf(t, c), nn.Shape{C: dims[1], H: dims[2], W: dims[3]}, o)
	if err != nil {
		t.Fatal(err)
	}
	params, grad := make([]float32, net.NumParams()), make([]float32, net.NumParams())
	for _, x := range net.Tensors() {
		name := "param." + pyTorchName(x.Name)
		if fmt.Sprint(c.Dims(name)) != fmt.Sprint(x.Dims) {
			t.Fatalf("%s has dimensions %v, PyTorch's %v", x.Name, x.Dims, c.Dims(name))
		}
		copy(params[x.Offset:x.Offset+x.Len], c.F32(name))
	}
	near := func(prefix string, v []float32) {
		t.Helper()
		for _, x := range net.Tensors() {
			// Softmax cancels the keys' bias, so its gradient has only rounding errors. after3 shows that they are small.
			if x.Role != gradient.Statistic && !strings.HasSuffix(x.Name, "key.bias") || prefix != "grad." {
				c.Near(t, prefix+pyTorchName(x.Name), v[x.Offset:x.Offset+x.Len], bound)
			}
		}
	}
	pool := kernels.NewPool(2)
	defer pool.Close()
	p, logits := net.NewPass(pool), make([]float32, n*net.Classes())
	sgd, lr := goldenSGD(c)
	state := models.Zeros(net, sgd)
	state.Params = params
	b := nn.Batch{Images: c.F32("x"), Cuts: []int{0, n / 2, n}}
	for _, l := range c.I64("labels") {
		b.Labels = append(b.Labels, int32(l))
	}
	normalises := net.NumStatistics() > 0
	if p.Examine(params, b.Images, nil, nil, logits); normalises {
		b.Cuts = c.Ints("cuts")
		logits = trainingLogits(t, c, net.Input(), o, params, b)
	}
	c.Near(t, "logits", logits, bound)
	var losses []float32
	for step := range 3 {
		s := p.Gradient(params, b, grad)
		for i := range grad {
			grad[i] /= float32(s.Examples)
		}
		losses = append(losses, float32(s.Loss/float64(s.Examples)))
		if step == 0 {
			near("grad.", grad)
			c.Near(t, "loss", losses, bound)
		}
		optim.New(sgd, pool).Apply(state, gradient.Summed(grad), optim.Step{LR: lr, Clip: 1}, false)
	}
	near("after3.", params)
	last := p.Evaluate(params, b)
	if normalises {
		p.Examine(params, b.Images, nil, nil, logits)
		c.Near(t, "logits_eval_after3", logits, bound)
		last = p.Gradient(params, b, grad)
	}
	c.Near(t, "losses", append(losses, float32(last.Loss/float64(n))), bound)
}

// goldenSGD are the settings of a case's three steps.
func goldenSGD(c golden.Case) (o optim.SGD, lr float32) {
	sgd := c.Meta["sgd"].(map[string]any)
	return optim.SGD{
		Momentum:    float32(sgd["momentum"].(float64)),
		WeightDecay: float32(sgd["weight_decay"].(float64)), Nesterov: sgd["nesterov"].(bool),
	}, float32(sgd["lr"].(float64))
}

// TestGoldenModelNoticesChanges of any expected number.
func TestGoldenModelNoticesChanges(t *testing.T) {
	golden.Notices(t, "TestGoldenModel", "model_inception_block")
}
