package datacmd

import (
	"fmt"
	"image"
	"image/color"
	"strconv"

	"convoy/internal/cli/progress"

	"github.com/spf13/cobra"

	"convoy/data"
	"convoy/internal/cli"
	"convoy/internal/cli/inputs"
	"convoy/internal/cli/outfile"
	"convoy/internal/formats/picture"
	"convoy/internal/jobs/source"
	"convoy/internal/numeric/rng"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
	"convoy/job"
)

// sampleFlags are the flags of `data sample`.
type sampleFlags struct {
	n       int
	split   string
	out     cli.Destination
	augment string // job file
	seed    uint64
}

// SampleJSON is what `data sample -o json` prints.
type SampleJSON struct {
	File string `json:"file"`
	runs.DataJSON
	Split    string `json:"split"`
	Examples int    `json:"examples"`
	Seed     uint64 `json:"seed"`
}

// maxSample bounds the examples of a picture.
const maxSample = 1024

func sampleCommand() *cobra.Command {
	var f sampleFlags
	c := &cobra.Command{
		Use:   "sample SET",
		Short: "Draw examples with their labels",
		Long: `Draws a grid of random examples, each with its class below. SET is the folder of
an imported set, a folder that ` + "`data import`" + ` can read, or digits.`,
		Example: `  coordinator data sample digits -o digits.png
  coordinator data sample sets/cifar10 --split test -n 100 -o test.png
  coordinator data sample sets/cifar10 --augment cifar.yaml -o changed.png`,
		Args: cli.One("a set's folder, or digits"),
		RunE: func(c *cobra.Command, args []string) error {
			if f.n < 1 || f.n > maxSample || (f.split != data.Train && f.split != data.Test) {
				return failure.Usagef("-n %d --split %s: want 1 to %d examples of %s or %s", f.n, f.split, maxSample, data.Train, data.Test)
			}
			if f.out.Path == "" {
				return failure.Usagef("name the file to draw into with -o")
			}
			file, err := outfile.ClaimPicture(c, f.out.Path, outfile.OnlyPNG, args[0], f.augment)
			if err != nil {
				return err
			}
			set, err := inputs.Opener(c, nil).Named(c.Context(), args[0], "")
			if err != nil {
				return err
			}
			g, err := f.grid(set)
			if err != nil {
				return failure.Usage(err)
			}
			img, err := g.Draw()
			if err != nil {
				return failure.Usage(err)
			}
			if err := file.WritePNG(img); err != nil {
				return err
			}
			if err := cli.PrintNotes(c.ErrOrStderr(), set.Notes); err != nil {
				return err
			}
			return f.out.Print(c, SampleJSON{f.out.Path, runs.AboutSet(set), f.split, len(g.Tiles), f.seed}, "%s: %s; %s\nclasses %s\ntest examples %d, %s",
				f.out.Path, g.Title, g.Lines[0], classesOf(c.OutOrStdout(), set.Manifest), set.Manifest.Test, set.TestFrom())
		},
	}
	c.Flags().IntVarP(&f.n, "number", "n", 64, "examples to draw")
	c.Flags().StringVar(&f.split, "split", data.Train, data.Train+" or "+data.Test)
	c.Flags().Uint64Var(&f.seed, "seed", 1, "seed that chooses them")
	c.Flags().StringVar(&f.augment, "augment", "", "job file whose augmentation to apply, as in its first epoch")
	f.out.Flag(c, "file to draw into, PNG")
	outfile.Flag(c)
	progress.Flag(c)
	return c
}

// grid draws the examples that the seed chooses.
func (f sampleFlags) grid(set *data.Set) (picture.Grid, error) {
	m, from := set.Manifest, set.Train
	if f.split == data.Test {
		from = set.Test
	}
	if m.Channels != 1 && m.Channels != 3 {
		return picture.Grid{}, fmt.Errorf("data set %q has images of %d channels: only grey and RGB ones can be drawn", m.Name, m.Channels)
	}
	n := min(f.n, from.Len())
	if err := host.Afford(fmt.Sprintf("a picture of %d examples", n), 12*int64(n*m.Height*m.Width), "draw fewer with -n"); err != nil {
		return picture.Grid{}, err
	}
	change, err := f.changes(m)
	if err != nil {
		return picture.Grid{}, err
	}
	g := picture.Grid{
		Title: "data set " + m.Name,
		Lines: []string{fmt.Sprintf("%d of %d %s examples, %d×%d×%d, chosen by seed %d", n, from.Len(), f.split, m.Channels, m.Height, m.Width, f.seed)},
	}
	order := rng.NewPermutation(f.seed, 0, from.Len())
	pixels := make([]byte, m.ImageBytes())
	for k := range n {
		class := from.Example(order.At(k), pixels)
		change(order.At(k), pixels)
		label := strconv.Itoa(class)
		if len(m.ClassNames) > 0 {
			label = m.ClassNames[class]
		}
		g.Tiles = append(g.Tiles, picture.Tile{Image: tile(pixels, m), Label: label})
	}
	return g, set.Err()
}

// changes returns a function that augments example i as the job file of --augment does in
// its first epoch.
func (f sampleFlags) changes(m data.Manifest) (func(i int, pixels []byte), error) {
	if f.augment == "" {
		return func(int, []byte) {}, nil
	}
	if f.split != data.Train {
		return nil, fmt.Errorf("--augment %s: only training examples are changed: leave out --split %s", f.augment, f.split)
	}
	file, err := source.ReadJobFile(f.augment, nil)
	if err == nil {
		err = file.Fits(m.ForRecipe())
	}
	if err != nil {
		return nil, err
	}
	p, err := data.NewPreparation(m, job.Input{Normalize: job.NormalizeUnit}, file.Augment, file.Seed)
	if err != nil {
		return nil, err
	}
	return func(i int, pixels []byte) { p.Change(0, i, pixels) }, nil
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
