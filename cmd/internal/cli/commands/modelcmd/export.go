package modelcmd

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/outfile"
	"convoy/inspect"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
	"convoy/internal/system/platform"
)

// exportFlags are the flags of `model export`.
type exportFlags struct {
	format string
	out    cli.Destination
	networkFlags
}

func exportCommand() *cobra.Command {
	f := exportFlags{networkFlags: networkFlags{plainUnreachable: true}}
	c := &cobra.Command{
		Use:   "export RUN|JOB|FILE",
		Short: "Export a trained network to ONNX or safetensors",
		Long: `Writes a trained network for other programs. An ONNX file has the whole network,
for batches of any size. A safetensors file has the state_dict that PyTorch
expects. The metadata of both has the names of the classes, and says how to
preprocess an image. For a multi-label model it also has the decision
thresholds. The file appears only once it is complete.` + networkHelp,
		Example: `  coordinator model export runs/resnet18-1 -o pets.onnx
  coordinator model export resnet18-k3v9qa --format safetensors -o pets.safetensors
  coordinator model export resnet18 --class-names imagenet.txt -o resnet18.safetensors`,
		Args: cli.One(aNetwork),
		RunE: func(c *cobra.Command, args []string) error { return f.run(c, args[0]) },
	}
	c.Flags().StringVar(&f.format, "format", "", "file format: onnx or safetensors (default: by the ending of --out)")
	f.out.Flag(c, "file to write")
	outfile.Flag(c)
	f.flags(c)
	return c
}

func (f *exportFlags) run(c *cobra.Command, name string) error {
	if err := f.check(); err != nil {
		return err
	}
	file, err := outfile.Claim(c, f.out.Path, outfile.Export, name, f.data.Name, f.data.Dir, f.classNames)
	if err != nil {
		return err
	}
	return f.withNetwork(c, name, func(t *inspect.Trained, s subject) error {
		if err := s.prepare(c, t, 0); err != nil {
			return err
		}
		return f.write(c, file, t)
	})
}

// check checks the flags and settles the format.
func (f *exportFlags) check() error {
	formats := []string{inspect.ONNX, inspect.Safetensors}
	ending := strings.ToLower(strings.TrimPrefix(filepath.Ext(f.out.Path), "."))
	f.format = cmp.Or(strings.ToLower(f.format), ending)
	switch {
	case f.out.Path == "":
		return failure.Usagef("no file to write: name it with -o, such as -o network.%s", cmp.Or(f.format, inspect.ONNX))
	case !slices.Contains(formats, f.format):
		return failure.Usagef("format %q: give --format onnx or safetensors, or a file with that ending", f.format)
	case slices.Contains(formats, ending) && ending != f.format:
		return failure.Usagef("--format %s contradicts the ending of %s: change one of them", f.format, platform.Quote(f.out.Path))
	}
	return nil
}

func (f *exportFlags) write(c *cobra.Command, file *outfile.File, t *inspect.Trained) error {
	content, notes, err := t.Export(f.format)
	if err != nil {
		return failure.Usage(err)
	}
	if err := file.Write(content); err != nil {
		return err
	}
	if err := cli.PrintNotes(c.ErrOrStderr(), notes); err != nil {
		return err
	}
	return f.out.Print(c, ExportJSON{f.out.Path, f.format, len(content)}, "%s: %s, %s", f.out.Path, f.format, host.Bytes(int64(len(content))))
}

// ExportJSON is what `model export -o json` prints.
type ExportJSON struct {
	File   string `json:"file"`
	Format string `json:"file_format"`
	Bytes  int    `json:"bytes"`
}
