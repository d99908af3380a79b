package modelcmd

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/outfile"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/hub"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
	"convoy/internal/system/platform"
)

// exportFlags are the flags of `model export`.
type exportFlags struct {
	format        string
	preprocessing bool
	out           cli.Destination
	networkFlags
}

func exportCommand() *cobra.Command {
	f := exportFlags{networkFlags: networkFlags{deploys: true}}
	c := &cobra.Command{
		Use:   "export RUN|JOB|FILE",
		Short: "Export a network to ONNX, safetensors, timm or Transformers",
		Long: `Writes a trained network for other programs: as an ONNX or safetensors file, or
as a folder for timm or Transformers.

An ONNX file has the whole network, for batches of any size. With
--with-preprocessing it takes one image of any size instead, and returns its
probabilities. A safetensors file has the state_dict that PyTorch expects. The
metadata of both has the names of the classes, and says how to preprocess an
image. A path that ends in a slash becomes a folder that timm or Transformers
loads, with class names and preprocessing. The output appears only once it is
complete.

Every export decides as the model does: its outputs include the thresholds, and
those of a regression model are in the units of its training data. A format that
would preprocess images in another way is refused.

A run must have finished, and its calibration must be that of its final weights.
To export other weights, name the file of their checkpoint.` + networkHelp,
		Example: `  coordinator model export runs/resnet18-1 --with-preprocessing -o pets.onnx
  coordinator model export runs/resnet18-1 -o pets/
  coordinator model export resnet18-k3v9qa --format safetensors -o pets.safetensors
  coordinator model export resnet18 --class-names imagenet.txt -o resnet18.safetensors`,
		Args: cli.One(aNetwork),
		RunE: func(c *cobra.Command, args []string) error { return f.run(c, args[0]) },
	}
	c.Flags().StringVar(&f.format, "format", "", "onnx or safetensors for a file, timm or transformers for a folder (default: by the ending of --out, or by the network)")
	c.Flags().BoolVar(&f.preprocessing, "with-preprocessing", false, "make the ONNX graph take an RGB image of any size, and return probabilities")
	f.out.Flag(c, "file to write, or folder/")
	outfile.Flag(c)
	f.flags(c)
	f.data.HideReading(c)
	help.Common(c, "out", "format", "with-preprocessing", "best")
	return c
}

// An exportWriter writes an export to the file or the folder that the command has claimed.
type exportWriter func(evaluate.Exported) error

func (f *exportFlags) run(c *cobra.Command, name string) error {
	claim := f.claimFile
	f.format = strings.ToLower(f.format)
	folder := f.wantsFolder()
	if folder {
		claim = f.claimFolder
	}
	write, err := claim(c, name, f.data.Name, f.data.Dir, f.classNames)
	if err != nil {
		return err
	}
	return f.withModel(c, name, func(m namedModel) error {
		if err := f.prepare(c, m.Model, 0); err != nil {
			return err
		}
		cautions := cautions.Unrepeated(m.cautions, m.Replacing(c.Context(), cautions.OutputsOf(modelAt(f.out.Path))))
		made, err := evaluate.Export(m.Network, evaluate.ExportFormat{Name: f.format, Folder: folder, Preprocessing: f.preprocessing}, m.cautions)
		if err == nil {
			err = write(made)
		}
		if err != nil {
			return err
		}
		warnOf(c, cautions[len(m.cautions):])
		if err := cli.PrintNotes(c.ErrOrStderr(), made.Notes.Lines()); err != nil {
			return err
		}
		return f.out.Print(c, ExportJSON{f.out.Path, made.Format, made.Bytes(), m.calibrated, cautions}, "%s: %s, %s", f.out.Path, made.Format, host.Bytes(int64(made.Bytes())))
	})
}

var fileFormats = []string{scoring.ONNX, scoring.Safetensors}

func (f *exportFlags) ending() string {
	return strings.ToLower(strings.TrimPrefix(filepath.Ext(f.out.Path), "."))
}

func (f *exportFlags) wantsFolder() bool {
	path := f.out.Path
	if f.format != "" || path == "" || slices.Contains(fileFormats, f.ending()) {
		return slices.Contains(hub.Libraries, f.format)
	}
	return os.IsPathSeparator(path[len(path)-1]) || runs.IsFolder(path)
}

// claimFile checks the flags and settles the format.
func (f *exportFlags) claimFile(c *cobra.Command, inputs ...string) (exportWriter, error) {
	f.format = cmp.Or(f.format, f.ending())
	switch {
	case f.out.Path == "":
		return nil, failure.Usagef("no file to write: name it with -o, such as -o network.%s", cmp.Or(f.format, scoring.ONNX))
	case !slices.Contains(fileFormats, f.format):
		return nil, failure.Usagef("format %q: give --format onnx or safetensors, or a file with that ending; for timm or Transformers, name a folder with a slash at its end", f.format)
	}
	if err := f.checkFormat(); err != nil {
		return nil, err
	}
	file, err := outfile.Claim(c, f.out.Path, outfile.Export, inputs...)
	return func(x evaluate.Exported) error { return file.Write(x.File) }, err
}

// claimFolder checks the flags. Without --format, the export chooses the library.
func (f *exportFlags) claimFolder(c *cobra.Command, inputs ...string) (exportWriter, error) {
	if f.out.Path == "" {
		return nil, failure.Usagef("no folder to write: name it with -o, such as -o network/")
	}
	if err := f.checkFormat(); err != nil {
		return nil, err
	}
	folder, err := outfile.ClaimFolder(c, f.out.Path, inputs...)
	return func(x evaluate.Exported) error { return folder.Write(x.Folder) }, err
}

// checkFormat returns an error if another flag contradicts the format.
func (f *exportFlags) checkFormat() error {
	switch ending := f.ending(); {
	case slices.Contains(fileFormats, ending) && ending != f.format:
		return failure.Usagef("--format %s contradicts the ending of %s: change one of them", f.format, platform.Quote(f.out.Path))
	case f.preprocessing && f.format == scoring.Safetensors:
		return failure.Usagef("--with-preprocessing: a safetensors file has only weights: name a file that ends in .onnx, or leave the flag out and name a folder/ for timm or Transformers")
	}
	return nil
}

// ExportJSON is what `model export -o json` prints.
type ExportJSON struct {
	File   string `json:"file"`
	Format string `json:"file_format"`
	Bytes  int    `json:"bytes"`
	evaluate.CalibratedJSON
	Cautions []cautions.Caution `json:"cautions,omitempty"`
}
