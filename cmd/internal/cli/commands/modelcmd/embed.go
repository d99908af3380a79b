package modelcmd

import (
	"bufio"
	"cmp"
	"context"
	"io"
	"iter"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/outfile"
	"convoy/infer"
	"convoy/internal/formats/csvout"
	"convoy/internal/numeric/floats"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
)

// embedFlags are the flags of `model embed`.
type embedFlags struct {
	imageFlags
	tasks taskFlags
	out   cli.Destination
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
and the exit code is 2.` + resumeHelp + networkHelp,
		Example: `  coordinator model embed runs/lenet-relu-1 scans -o features.npy`,
		Args:    cli.AtLeast(2, "a run's folder, a checkpoint or a cluster's job, and the images"),
		RunE: func(c *cobra.Command, args []string) error {
			return f.tasks.asTask(c, func() error { return f.run(c, args) })
		},
	}
	f.flags(c)
	f.speedFlags(c)
	f.tasks.flags(c)
	f.published.backbone = true
	f.out.Flag(c, ".npy file to write")
	outfile.Flag(c)
	help.Common(c, "out", "best", "threads")
	help.Hide(c, "class-names")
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
	matrix.DerivedFrom(args[1:]...)
	list.DerivedFrom(args[1:]...)
	return f.withClassifier(c, args[0], func(m classifier) error {
		e := embeddings{m.Describe().Features}
		s, err := startSurvey(c, m, e, "embedding", args[1:])
		if err != nil {
			return err
		}
		return f.tasks.write(s, output{
			files: []*outfile.File{matrix, list}, form: "embeddings", rowBytes: 4 * e.columns,
			rename: func(row []byte, from, to string) []byte { return renameInCSV(row, 4*e.columns, from, to) },
			fill: func(files []*outfile.File, results iter.Seq2[result, error]) error {
				return files[0].Fill(func(rows *os.File) error {
					return files[1].Fill(func(names *os.File) error { return e.fill(s, results, rows, names) })
				})
			},
			report: func(n counts) error {
				j := EmbeddingsJSON{matrix.Path, list.Path, [2]int{n.read + n.unread, e.columns}}
				return f.out.Print(c, j, "%s: %d×%d features of %v; %s names the rows", j.File, j.Shape[0], j.Shape[1], n, j.FileList)
			},
		})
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

// embeddings is the product of `model embed`. An image's row has its features, and then its line in the
// list of files.
type embeddings struct{ columns int }

func (embeddings) rows(ctx context.Context, m *infer.Model, sources iter.Seq[infer.Source], to io.Writer) iter.Seq2[processed, error] {
	return func(yield func(processed, error) bool) {
		for e, err := range m.EmbedAll(ctx, sources) {
			if err == nil {
				err = embeddingRow(to, e.Features, e.Image.Name, "")
			}
			if !yield(processed{ImageInfo: e.Image}, err) {
				return
			}
		}
	}
}

func (e embeddings) unread(to io.Writer, name string, why error) error {
	return embeddingRow(to, slices.Repeat([]float32{float32(math.NaN())}, e.columns), name, why.Error())
}

func embeddingRow(to io.Writer, features []float32, name, problem string) error {
	_, err := to.Write(floats.Bytes(features))
	return cmp.Or(err, (&csvout.Writer{To: to}).Row(csvout.Path(name), csvout.Text(problem)))
}

// fill writes both files.
func (e embeddings) fill(s *survey, results iter.Seq2[result, error], rows, names *os.File) error {
	buffer, features := bufio.NewWriter(names), make([]float32, e.columns)
	matrix, list := outfile.NewNPYWriter(rows, e.columns), csvout.Writer{To: buffer}
	if err := list.Row("file", "error"); err != nil {
		return err
	}
	for r, err := range results {
		if err != nil {
			return err
		}
		line := r.row[copy(floats.Bytes(features), r.row):]
		if err := cmp.Or(matrix.Write(features), list.Copy(line)); err != nil {
			return err
		}
	}
	if err := s.complete(); err != nil {
		return err
	}
	// The list is put in place first. By then a full disk must have shown itself for the matrix too.
	return cmp.Or(matrix.Finish(), platform.ExplainSync(rows.Sync()), buffer.Flush(), list.MarkFile(names))
}
