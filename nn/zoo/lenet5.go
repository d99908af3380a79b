package zoo

import (
	"strings"

	"convoy/nn"
)

// LeNet-5 as LeCun, Bottou, Bengio and Haffner published it ("Gradient-based learning
// applied to document recognition", Proc. IEEE 86(11), 1998, section II.B), with the
// paper's names. Every layer except the output has the squashing function. Initial weights
// are uniform in ±2.4 ÷ inputs (appendix A). The default loss is that of section II.C. Each
// map of C3 sees only some maps of S2 (table1).
func leNet5Layers(classes int) nn.Chain { return leNet5Of(classes, false) }

// leNet5Of is the network with constant codes of its output, or with trained ones.
func leNet5Of(classes int, train bool) nn.Chain {
	return nn.Chain{
		squashed("C1", nn.Conv{Out: 6, Kernel: 5}),
		squashed("S2", nn.Subsample{}),
		squashed("C3", nn.Conv{Out: 16, Kernel: 5, Table: table1}),
		squashed("S4", nn.Subsample{}),
		squashed("C5", nn.Conv{Out: 120, Kernel: 5}),
		squashed("F6", nn.Linear{Out: 84}),
		nn.Named{Name: "OUTPUT", Layer: nn.RBF{Out: classes, Codes: digitCodes(classes), Trainable: train}},
	}.Initialised(nn.LeCun)
}

// squashed is a layer followed by the squashing function.
func squashed(name string, l nn.Layer) nn.Layer {
	return nn.Named{Name: name, Layer: nn.Chain{l, nn.ScaledTanh{}}}
}

// table1 is the paper's table I: an X where the map of C3 (column) sees that of S2
// (row).
var table1 = nn.Table{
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
	Defaults: penalties,
	Layers:   leNet5Layers,
	Input:    nn.Shape{C: 1, H: 32, W: 32},
	Low:      -0.1, High: 1.175, // gives inputs about mean 0 and variance 1
}

var leNet5Trained = Model{
	Name:     "lenet5-codes",
	Doc:      "lenet5 with the codes of its output trained too: 840 parameters more",
	Defaults: penalties,
	Layers:   func(classes int) nn.Chain { return leNet5Of(classes, true) },
	Input:    leNet5.Input,
	Low:      leNet5.Low, High: leNet5.High,
}

// penalties are the defaults for a network whose outputs are penalties, not logits.
var penalties = momentum(0.016, 30, "auto")

// digitGlyphs are the targets of LeNet-5's outputs: the digits 0 to 9 as characters of 7×12
// pixels, the last two rows for descenders. The paper shows such characters for all of ASCII,
// but only in figure 3. These are drawn after it. Characters that are easily confused have
// similar codes.
const digitGlyphs = `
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

// digitCodes returns the codes of the first classes, at most ten: 1 for the character, −1
// for the background, row by row.
func digitCodes(classes int) [][]float32 {
	values := map[rune]float32{'#': 1, '.': -1}
	codes := make([][]float32, 10)
	for i, row := range strings.Fields(digitGlyphs) {
		for _, pixel := range row {
			codes[i%10] = append(codes[i%10], values[pixel])
		}
	}
	return codes[:min(classes, 10)]
}
