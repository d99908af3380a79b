package zoo

import (
	"strings"

	"convoy/nn"
)

// leNet5Layers returns the original LeNet-5, with the layer names of the paper
// (LeCun, Bottou, Bengio and Haffner, "Gradient-based learning applied to
// document recognition", Proc. IEEE 86(11), 1998, section II.B). Every layer
// except the output has a scaled tanh activation. Initial weights are uniform
// in ±2.4 ÷ fan-in (appendix A). The default loss is that of section II.C. Each
// feature map of layer C3 is connected to only some maps of layer S2; see
// leNet5C3Connections.
func leNet5Layers(classes int) nn.Chain { return buildLeNet5(classes, false) }

// buildLeNet5 returns the layers of the original LeNet-5. The centres (codes)
// of its RBF output units are trainable if trainCodes is true, and constant
// otherwise.
func buildLeNet5(classes int, trainCodes bool) nn.Chain {
	return nn.Chain{
		withScaledTanh("C1", nn.Conv{Out: 6, Kernel: 5}),
		withScaledTanh("S2", nn.Subsample{}),
		withScaledTanh("C3", nn.Conv{Out: 16, Kernel: 5, Table: leNet5C3Connections}),
		withScaledTanh("S4", nn.Subsample{}),
		withScaledTanh("C5", nn.Conv{Out: 120, Kernel: 5}),
		withScaledTanh("F6", nn.Linear{Out: 84}),
		nn.Named{Name: "OUTPUT", Layer: nn.RBF{Out: classes, Codes: rbfDigitCentres(classes), Trainable: trainCodes}},
	}.Initialised(nn.LeCun)
}

// withScaledTanh returns a named module of the layer l followed by LeNet-5's
// activation, the scaled tanh.
func withScaledTanh(name string, l nn.Layer) nn.Layer {
	return nn.Named{Name: name, Layer: nn.Chain{l, nn.ScaledTanh{}}}
}

// leNet5C3Connections is table I of the LeNet-5 paper. An X means that the
// feature map of layer C3 (column) takes the feature map of layer S2 (row) as
// an input.
var leNet5C3Connections = nn.Table{
	"X...XXX..XXXX.XX",
	"XX...XXX..XXXX.X",
	"XXX...XXX..X.XXX",
	".XXX..XXXX..X.XX",
	"..XXX..XXXX.XX.X",
	"...XXX..XXXX.XXX",
}

var leNet5 = Model{
	Name:     "lenet5",
	Doc:      "LeNet-5 as published in 1998: subsampling that is trained, a sparse C3, RBF outputs; 32×32 grey digits",
	Defaults: leNet5RBFHyperparameters,
	Layers:   leNet5Layers,
	Input:    nn.Shape{C: 1, H: 32, W: 32},
	// This pixel range gives LeNet-5's inputs a mean of about 0 and a
	// variance of about 1.
	Low: -0.1, High: 1.175,
}

var leNet5TrainableRBFCentres = Model{
	Name:     "lenet5-codes",
	Doc:      "lenet5 with the codes of its output trained too: 840 parameters more",
	Defaults: leNet5RBFHyperparameters,
	Layers:   func(classes int) nn.Chain { return buildLeNet5(classes, true) },
	Input:    leNet5.Input,
	Low:      leNet5.Low, High: leNet5.High,
}

// leNet5RBFHyperparameters are the default hyperparameters for the original LeNet-5,
// whose RBF outputs are penalties (distances) instead of logits.
var leNet5RBFHyperparameters = momentumSGDDefaults(0.016, 30, "auto")

// rbfDigitBitmaps holds the centres of LeNet-5's RBF output units: bitmaps of the
// digits 0 to 9 with 7×12 pixels, whose last two rows are reserved for
// descenders. The paper shows such bitmaps for all of ASCII, but only as a
// picture (figure 3), so these bitmaps are redrawn from that picture.
// Characters that are easily confused have similar bitmaps.
const rbfDigitBitmaps = `
..###.. ...##.. .#####. ####### .....## ####### ..####. ####### .#####. .#####.
.##.##. ..###.. ##...## .....## ....### ##..... .##.... .....## ##...## ##...##
##...## .####.. ##...## ....##. ...#### ##..... ##..... .....## ##...## ##...##
##...## ...##.. .....## ...##.. ..##.## ##..... ##..... ....##. ##...## ##...##
##...## ...##.. ....##. ..####. .##..## ######. ######. ....##. .#####. ##...##
##...## ...##.. ...##.. .....## ##...## .....## ##...## ...##.. ##...## .######
##...## ...##.. ..##... .....## ####### .....## ##...## ...##.. ##...## .....##
##...## ...##.. .##.... .....## .....## .....## ##...## ..##... ##...## .....##
.##.##. ...##.. ##..... ##...## .....## ##...## ##...## ..##... ##...## ....##.
..###.. .###### ####### .#####. .....## .#####. .#####. ..##... .#####. .####..
....... ....... ....... ....... ....... ....... ....... ....... ....... .......
....... ....... ....... ....... ....... ....... ....... ....... ....... .......
`

// rbfDigitCentres returns the centres of LeNet-5's RBF output units for the given
// number of classes, at most ten. Each centre is a digit's bitmap in row-major
// order, with 1 for the foreground and −1 for the background.
func rbfDigitCentres(classes int) [][]float32 {
	values := map[rune]float32{'#': 1, '.': -1}
	codes := make([][]float32, 10)
	for i, row := range strings.Fields(rbfDigitBitmaps) {
		for _, pixel := range row {
			codes[i%10] = append(codes[i%10], values[pixel])
		}
	}
	return codes[:min(classes, 10)]
}
