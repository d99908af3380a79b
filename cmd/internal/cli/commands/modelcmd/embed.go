package modelcmd

import (
	"bufio"
	"cmp"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/outfile"
	"convoy/cmd/internal/formats/npy"
	"convoy/internal/formats/csvout"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
)

// embedFlags are the flags of `model embed`.
type embedFlags struct {
	imageFlags
	out cli.Destination
}

func embedCommand() *cobra.Command {
	var f embedFlags
	c := &cobra.Command{
		Use:   "embed RUN|JOB|FILE IMAGE...",
		Short: "Write image embeddings to a NumPy file",
		Long: `Writes a float32 matrix with one row for each image. The row is the image's
embedding (feature vector): the input of the network's last layer with weights.
Similar images have similar embeddings. Images and folders are read as by
` + "`coordinator model predict`" + `.

Beside NAME.npy, the table NAME.files.csv lists the files in the same order. A
file that cannot be read keeps its row, which is NaN. The table has its error,
and the exit code is 2.` + networkHelp,
		Example: `  coordinator model embed runs/lenet-relu-1 scans -o features.npy`,
		Args:    cli.AtLeast(2, "a run's folder, a checkpoint or a cluster's job, and the images"),
		RunE:    f.run,
	}
	f.flags(c)
	f.speedFlags(c)
	f.published.backbone = true
	f.out.Flag(c, ".npy file to write")
	outfile.Flag(c)
	help.Common(c, "out", "best", "threads")
	return c
}

// EmbeddingsJSON is the result of `model embed`.
type EmbeddingsJSON struct {
	File     string `json:"file"`
	FileList string `json:"file_list"`
	Shape    [2]int `json:"shape"`
}

func (f *embedFlags) run(c *cobra.Command, args []string) error {
	args, err := withRequested(c, args)
	if err != nil {
		return err
	}
	matrix, list, err := f.claim(c, args)
	if err != nil {
		return err
	}
	return f.withClassifier(c, args[0], func(m classifier) error {
		s := startSurvey(c, m, "embedding", args[1:])
		err := matrix.Fill(func(rows *os.File) error {
			return list.Fill(func(names *os.File) error { return embed(s, rows, names) })
		})
		if s.end(); err != nil {
			return err
		}
		j := EmbeddingsJSON{matrix.Path, list.Path, [2]int{s.read + s.unread, m.Describe().Features}}
		return cmp.Or(f.out.Print(c, j, "%s: %d×%d features of %s; %s names the rows", j.File, j.Shape[0], j.Shape[1], s.summary(), j.FileList), s.failures())
	})
}

func (f *embedFlags) claim(c *cobra.Command, args []string) (matrix, list *outfile.File, err error) {
	path := f.out.Path
	switch {
	case path == "":
		return nil, nil, failure.Usagef("name the file to write with -o, such as features.npy")
	case outfile.IsStream(c, path):
		return nil, nil, failure.Usagef("the list of files cannot be written next to %s: name a regular file that ends in .npy", platform.Quote(path))
	}
	if _, err := outfile.FormatOf(c, path, "npy"); err != nil {
		return nil, nil, err
	}
	if matrix, err = outfile.Claim(c, path, outfile.Features, f.inputs(args)...); err != nil {
		return nil, nil, err
	}
	list, err = outfile.Claim(c, strings.TrimSuffix(path, filepath.Ext(path))+".files.csv", outfile.FileList, f.inputs(args)...)
	return matrix, list, err
}

// embed fills both files.
func embed(s *survey, rows, names *os.File) error {
	ctx, columns, buffer := s.c.Context(), s.model.Describe().Features, bufio.NewWriter(names)
	matrix, list := npy.NewWriter(rows, columns), csvout.Writer{To: buffer}
	missing := slices.Repeat([]float32{float32(math.NaN())}, columns)
	if err := list.Row("file", "error"); err != nil {
		return err
	}
	for e, err := range s.model.EmbedAll(ctx, s.sources()) {
		if ctx.Err() != nil {
			break
		}
		problem := ""
		if why := s.record(e.Image, err); why != nil {
			e.Features, problem = missing, why.Error()
		}
		if err := cmp.Or(matrix.Write(e.Features), list.Row(csvout.Path(e.Image.Name), csvout.Text(problem))); err != nil {
			return err
		}
	}
	if err := s.complete(); err != nil {
		return err
	}
	// The list is put in place first. By then a full disk must have shown itself for the matrix too.
	return cmp.Or(matrix.Finish(), rows.Sync(), buffer.Flush(), list.MarkFile(names))
}
