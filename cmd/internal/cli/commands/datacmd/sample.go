package datacmd

import (
	"cmp"
	"context"
	"fmt"
	"image"
	"image/color"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/inputs"
	"convoy/cmd/internal/cli/outfile"
	"convoy/cmd/internal/cli/progress"
	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/formats/picture"
	"convoy/internal/job/reading"
	"convoy/internal/prepare"
	"convoy/internal/prepare/resolve"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
	"convoy/job"
	"convoy/nn"
)

// sampleFlags are the flags of `data sample`.
type sampleFlags struct {
	n          int
	split      string
	out        cli.Destination
	augment    string // job file
	seed       uint64
	reading    reading.Reading
	skipBroken bool
}

// SampleJSON is what `data sample -o json` prints.
type SampleJSON struct {
	File string `json:"file"`
	runs.DataJSON
	Split    string        `json:"split"`
	Examples int           `json:"examples"`
	Seed     uint64        `json:"seed"`
	Files    []string      `json:"files,omitempty"` // that the examples came from, row by row
	Warnings []string      `json:"warnings,omitempty"`
	Spreads  []core.Spread `json:"target_spreads,omitempty"`
}

// maxSample bounds the examples of a picture.
const maxSample = 1024

// sampleSide is the size in pixels at which photos of different sizes are drawn.
const sampleSide = 128

func sampleCommand() *cobra.Command {
	var f sampleFlags
	c := &cobra.Command{
		Use:   "sample SET",
		Short: "Draw a grid of examples with their labels",
		Long: `Draws a grid of random examples, each with its label below. SET is the folder of
an imported set, a folder that ` + "`data import`" + ` can read, or digits. If the
examples came from image files, it lists those.`,
		Example: `  coordinator data sample digits -o digits.png
  coordinator data sample sets/cifar10 --split test -n 100 -o test.png
  coordinator data sample sets/cifar10 --augment cifar.yaml -o changed.png`,
		Args: cli.One("a set's folder, or digits"),
		RunE: func(c *cobra.Command, args []string) error {
			if f.n < 1 || f.n > maxSample || !slices.Contains([]string{data.Train, data.Val, data.Test}, f.split) {
				return failure.Usagef("-n %d --split %s: want 1 to %d examples of %s or %s, or of %s", f.n, f.split, maxSample, data.Train, data.Test, data.Val)
			}
			if f.out.Path == "" {
				return failure.Usagef("name the file to draw into with -o")
			}
			file, err := outfile.ClaimPicture(c, f.out.Path, outfile.OnlyPNG, args[0], f.augment)
			if err != nil {
				return err
			}
			set, err := f.open(c, args[0])
			if err != nil {
				return err
			}
			defer func() { _ = set.Close() }() // nothing was written
			file.DerivedFrom(prepare.SourcesOfSet(f.reading.Source(job.Source{Name: args[0]}))...)
			g, files, err := f.grid(c.Context(), set)
			if err != nil {
				return failure.Usage(err)
			}
			if err := file.Draw(g.Draw); err != nil {
				return err
			}
			if err := cli.PrintNotes(c.ErrOrStderr(), set.Notes); err != nil {
				return err
			}
			warnings := inputs.Lines(set.Warnings)
			cli.Warn(c, warnings...)
			return f.out.Show(c, SampleJSON{f.out.Path, runs.AboutSet(set), f.split, len(g.Tiles), f.seed, files, warnings, set.Manifest.Spreads()}, func(w io.Writer) error {
				return cmp.Or(layout.Printf(w, "%s: %s; %s\n%s %s\ntest examples %d, %s\n",
					f.out.Path, g.Title, g.Lines[0], set.Manifest.Kind().Noun(2), classesOf(w, set.Manifest), set.Manifest.Test, set.TestFrom()), printFiles(w, files))
			})
		},
	}
	c.Flags().IntVarP(&f.n, "number", "n", 64, "number of examples to draw")
	c.Flags().StringVar(&f.split, "split", data.Train, "split to sample from: train, val or test")
	c.Flags().Uint64Var(&f.seed, "seed", 1, "random seed for choosing the examples")
	c.Flags().StringVar(&f.augment, "augment", "", "apply the augmentation of this job file, as in its first epoch")
	inputs.SkipBrokenFlag(c, &f.skipBroken)
	inputs.ReadingFlags(c, f.reading.Fields())
	f.out.Flag(c, "PNG file to write")
	outfile.Flag(c)
	progress.Flag(c)
	help.Common(c, "out", "number", "split", "augment", "seed")
	return c
}

// open opens the set. A list of transforms counts the pixels of the stored images, so a folder's photos
// then get the size that they have in the job.
func (f sampleFlags) open(c *cobra.Command, name string) (*data.Set, error) {
	opener, from := inputs.Opener(c, nil), f.reading.Source(job.Source{Name: name, SkipBroken: f.skipBroken})
	if f.augment != "" {
		file, err := prepare.ReadJobFile(f.augment, nil) // preparation reports an error
		if err == nil && file.Augment.Transforms != "" && file.Input.Height > 0 {
			sized := job.Default()
			sized.Data, sized.Input = from, file.Input
			sized.Data.Side = file.Data.Side
			return opener.Data(c.Context(), &sized)
		}
	}
	return opener.Shown(c.Context(), from, sampleSide)
}

// printFiles lists the files of the tiles.
func printFiles(w io.Writer, files []string) error {
	out := cli.Printer{To: w}
	for i, path := range files {
		if i == 0 {
			out.Printf("files, row by row:\n")
		}
		out.Printf("%4d  %s\n", i+1, printable.Text(path))
	}
	return out.Err
}

// grid draws the examples that the seed chooses, and returns their files if those are known.
func (f sampleFlags) grid(ctx context.Context, set *data.Set) (g picture.Grid, files []string, err error) {
	m, from := set.Manifest, set.Split(f.split)
	if from == nil {
		return g, nil, fmt.Errorf("data set %q has no validation split: choose --split %s or %s", m.Name, data.Train, data.Test)
	}
	if m.Channels != 1 && m.Channels != 3 {
		return g, nil, fmt.Errorf("data set %q has images of %d channels: only grey and RGB ones can be drawn", m.Name, m.Channels)
	}
	n := min(f.n, from.Len())
	p, err := f.preparation(m)
	if err != nil {
		return g, nil, err
	}
	if p != nil {
		m.Height, m.Width = p.ChangedSize()
	}
	if err := host.Afford(fmt.Sprintf("a picture of %d examples", n), 12*int64(n*m.Height*m.Width), "draw fewer with -n"); err != nil {
		return g, nil, err
	}
	all, err := set.Files(f.split)
	if err != nil {
		return g, nil, err
	}
	table, err := core.TargetsOf(ctx, set)
	if err != nil {
		return g, nil, err
	}
	g = picture.Grid{
		Title: "data set " + m.Name,
		Lines: []string{fmt.Sprintf("%d of %d %s examples, %d×%d×%d, chosen by seed %d", n, from.Len(), f.split, m.Channels, m.Height, m.Width, f.seed)},
	}
	order := core.NewOrder(data.Manifest{Train: from.Len()}, 0, f.seed, 0)
	pixels, classNames := make([]byte, m.ImageBytes()), m.NamesOfClasses()
	for k := range n {
		var names []string
		for _, label := range readExample(p, from, &order, k, pixels) {
			classes, values := core.Named(table.Value(int(label)), classNames)
			numbers := make([]string, len(values))
			for i, v := range values {
				numbers[i] = m.Scales[i].Format(v.Value)
			}
			names = append(names, labelText(classes, numbers))
		}
		g.Tiles = append(g.Tiles, picture.Tile{Image: tile(pixels, m), Label: strings.Join(names, " + ")})
		if all != nil {
			files = append(files, all[order.At(k)])
		}
	}
	return g, files, set.Err()
}

// preparation returns the preparation of the job file of --augment, as far as a picture shows it: how
// photos are fitted, and the augmentation. Without that file it returns nil.
func (f sampleFlags) preparation(m data.Manifest) (*data.Preparation, error) {
	if f.augment == "" {
		return nil, nil
	}
	if f.split != data.Train {
		return nil, fmt.Errorf("--augment %s: only training examples are augmented: leave out --split %s", f.augment, f.split)
	}
	file, err := prepare.ReadJobFile(f.augment, nil)
	if err == nil {
		file = resolve.FillDefaultsUnchecked(file, m.ForRecipe())
		err = file.Fits(m.ForRecipe())
	}
	if err != nil {
		return nil, err
	}
	in := job.Input{Normalize: job.NormalizeUnit, Fit: file.Input.Fit, Filter: file.Input.Filter, CropPct: file.Input.CropPct}
	if in.Fit != "" || file.Augment.Transforms != "" { // the augmentation counts the pixels of the fitted image
		in.Height, in.Width = file.Input.Height, file.Input.Width
	}
	return data.NewPreparation(m, in, file.Augment, file.Seed)
}

// visibleShare is the least share of a mixed example whose class is named.
const visibleShare = 0.02

// readExample reads the example at a position of order, as p prepares it in the first epoch unless p is
// nil. A mixed example has two labels.
func readExample(p *data.Preparation, from core.Split, order *core.Order, position int, pixels []byte) (labels []int32) {
	if p == nil {
		return []int32{int32(from.Example(order.At(position), pixels))}
	}
	values, labels, second := make([]float32, p.Len()), make([]int32, 1), make([]nn.SecondLabel, 1)
	p.Train(from, 0, []int{order.At(position)}, values, labels)
	if p.Mixes() {
		p.Mix(from, order, 0, position, values, labels, second)
	}
	for k, v := range values {
		pixels[k] = byte(float32(v*255) + 0.5)
	}
	if second[0].Weight >= visibleShare && second[0].Label != labels[0] {
		labels = append(labels, second[0].Label)
	}
	return labels
}

// tile converts an example to an image.
func tile(pixels []byte, m data.Manifest) image.Image {
	img := image.NewRGBA(image.Rect(0, 0, m.Width, m.Height))
	area := m.Height * m.Width
	for i := range area {
		at := func(c int) uint8 { return pixels[min(c, m.Channels-1)*area+i] }
		img.SetRGBA(i%m.Width, i/m.Width, color.RGBA{at(0), at(1), at(2), 0xff})
	}
	return img
}
