package web

import (
	"archive/zip"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/grpc/codes"

	"convoy/api"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/runmodel"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/hub"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/runs"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/kernels"
)

// A fileKind is one of the files that a visitor can download for a job. Each has the bytes that a command writes.
type fileKind struct {
	Key          string // in a request
	Title, About string

	ending string                 // of the file's name
	export *evaluate.ExportFormat // nil for the model and the report
}

var (
	modelFile  = fileKind{"model", "Model", "the checkpoint, for Convoy itself", ".safetensors", nil}
	reportFile = fileKind{"report", "Report", "the results and the curves in one HTML file", "-report.html", nil}

	exportFiles = []fileKind{
		{"onnx-with-preprocessing", "ONNX with preprocessing", "takes an image of any size", "-with-preprocessing.onnx", &evaluate.ExportFormat{Name: scoring.ONNX, Preprocessing: true}},
		{"onnx", "ONNX", "takes batches of preprocessed images", ".onnx", &evaluate.ExportFormat{Name: scoring.ONNX}},
		{"safetensors", "PyTorch weights", "a state_dict in a safetensors file", "-pytorch.safetensors", &evaluate.ExportFormat{Name: scoring.Safetensors}},
		{"timm", "timm", "a folder in a ZIP file", "-timm.zip", &evaluate.ExportFormat{Name: hub.Timm, Folder: true}},
		{"transformers", "Transformers", "a folder in a ZIP file", "-transformers.zip", &evaluate.ExportFormat{Name: hub.Transformers, Folder: true}},
	}

	fileKinds = slices.Concat([]fileKind{modelFile}, exportFiles, []fileKind{reportFile})
)

// filesView offers the files of a job.
type filesView struct {
	Kinds    []fileKind // empty if the visitor cannot download any
	HasBest  bool       // the best checkpoint is not the newest one
	Commands []string   // that write such files; empty while `train` serves the page, because no command reaches its job
}

// Files returns nil unless the job has a checkpoint that belongs to the visitor. It does not offer the exports
// that would surely be refused.
func (d *jobView) Files() *filesView {
	j := d.Run.JobStatus
	if !d.Served() || j.CheckpointSha256 == "" || d.mayDownload(j) != nil {
		return nil
	}
	finished, libraries := j.Phase == api.Phase_PHASE_FINISHED, hub.LibrariesOf(d.Run.Model())
	f := &filesView{HasBest: j.BestSha256 != "" && j.Best.GetEpoch() != j.Epoch}
	if !d.Over() {
		f.Kinds = lists.Where(fileKinds, func(k fileKind) bool {
			return k.export == nil || finished && (!k.export.Folder || slices.Contains(libraries, k.export.Name))
		})
	}
	if d.HasCluster() && d.page.OpenOnRun {
		return f
	}
	f.Commands = []string{modelCommand(j)}
	if finished {
		f.Commands = append(f.Commands, exportCommand(j))
	}
	return f
}

func modelCommand(j *api.JobStatus) string {
	return platform.Coordinator("job", "model", platform.Operand(j.Job), "-o", rundir.Model)
}

func exportCommand(j *api.JobStatus) string {
	return platform.Coordinator("model", "export", platform.Operand(j.Job), "-o", "model.onnx")
}

// mayDownload returns why the visitor may not have the files of a job, or nil.
func (v *visit) mayDownload(j *api.JobStatus) error {
	switch {
	case v.Visitor.WatchOnly:
		return refusal(codes.PermissionDenied, "this link is only for watching: to download a model, ask for a full link")
	case !v.MaySee(j.Owner):
		return refusal(codes.PermissionDenied, "only the owner of job %s and admins may download its model", j.Job)
	}
	return nil
}

// A fileRequest asks for one file of a job.
type fileRequest struct {
	*visit
	kind fileKind
	job  *api.JobStatus
	best bool
}

// fileRequest checks the query, and the visitor's permission.
func (v *visit) fileRequest() (r fileRequest, err error) {
	r = fileRequest{visit: v, best: v.Query.Get("checkpoint") == "best"}
	if r.kind = lists.Find(fileKinds, func(k fileKind) bool { return k.Key == v.Query.Get("file") }); r.kind.Key == "" {
		return r, refusal(codes.InvalidArgument, "a job has no file %.40q: load the page again", v.Query.Get("file"))
	}
	if r.job = v.status(v.Query.Get("job")); r.job == nil || v.Problem != nil {
		return r, cmp.Or(v.Problem, errNoAnswer)
	}
	return r, v.mayDownload(r.job)
}

// name returns the name under which a browser saves the file. The ID of a run is its path.
func (r fileRequest) name() string {
	path, _ := filepath.Abs(r.job.Job) // "." has a name only then
	return filepath.Base(path) + text.If(r.best, "-best") + r.kind.ending
}

// remarks are what a command prints when it writes a file.
type remarks struct {
	Cautions []cautions.Caution
	Notes    []string
}

// note skips the notes without a text.
func (r *remarks) note(notes ...string) {
	r.Notes = append(r.Notes, lists.Where(notes, func(n string) bool { return n != "" })...)
}

// write fills an empty file.
func (r fileRequest) write(to *os.File) (remarks, error) {
	from := runs.Only(r.ctx, r.page.reader, r.job.Job)
	if r.kind == reportFile {
		return remarks{}, r.writeReport(from, to)
	}
	run := runs.RunOf(r.ctx, from, r.job)
	if run == nil {
		return remarks{}, errors.New("this page cannot read models")
	}
	e := evaluate.Evaluator{Pool: kernels.NewPool(1)}
	defer e.Pool.Close()
	if r.kind == modelFile {
		return r.writeModel(e, run, to)
	}
	var said remarks
	err := r.withMemory("export", exportCommand(r.job), func() (err error) {
		said, err = r.writeExport(e, run, to)
		return err
	})
	return said, err
}

// withMemory does work that holds the model and the copies that converting it makes. A refusal says what the work
// is, as a verb, and which command does it elsewhere.
func (r fileRequest) withMemory(verb, command string, work func() error) error {
	p := &r.page.painter
	return p.borrow(r.ctx, func() error { return p.checkConversion(r.job, verb, command) }, work)
}

// writeModel is `job model`. A model without a calibration only passes through the file, so it may have any size.
func (r fileRequest) writeModel(e evaluate.Evaluator, run runs.Run, to *os.File) (said remarks, _ error) {
	reserve := func(work func() error) error { return r.withMemory("calibrate", modelCommand(r.job), work) }
	saved, err := e.SaveModel(r.ctx, run, r.best, to, reserve)
	if err != nil {
		return said, err
	}
	said.note(saved.Warning)
	_ = reserve(func() error { // as in the command, the file is good even if there is no memory for its cautions
		t, err := scoring.Open(to.Name())
		if err == nil {
			said.Cautions = runmodel.Cautions(r.ctx, run, t, run.ID(), r.best)
		}
		return err
	})
	return said, nil
}

// writeExport is `model export`.
func (r fileRequest) writeExport(e evaluate.Evaluator, run runs.Run, to io.Writer) (said remarks, err error) {
	m := evaluate.Model{Name: run.ID(), Run: run, Best: r.best}
	if m.Network, err = openModel(r.ctx, run, r.best); err != nil {
		return said, err
	}
	if err := m.CheckDeployable(r.ctx); err != nil {
		return said, err
	}
	if _, err := e.ReachAim(r.ctx, m); err != nil {
		return said, err
	}
	said.Cautions = m.Cautions(r.ctx)
	said.note(m.CalibrationNote(r.ctx, false))
	why, err := e.FindThresholds(r.ctx, m)
	if err != nil {
		return said, err
	}
	made, err := evaluate.Export(m.Network, *r.kind.export, said.Cautions)
	if err != nil {
		return said, err
	}
	said.note(lists.Map(append(notice.List{why}, made.Notes...), notice.Notice.String)...)
	if made.Folder != nil {
		return said, writeZIP(to, made.Folder.Files)
	}
	_, err = to.Write(made.File)
	return said, err
}

// openModel is runmodel.Open for a run without a runs.Finder, which would remove the download.
func openModel(ctx context.Context, run runs.Run, best bool) (*scoring.Network, error) {
	t, err := fetchCheckpoint(ctx, run.Reader(), run.ID(), best)
	if err != nil {
		return nil, err
	}
	if runs.AsLocal(run) == nil {
		t.File = run.ID()
	}
	return t, runmodel.Attach(ctx, run, t, runmodel.Options{})
}

// writeZIP does not compress the files, because weights hardly shrink.
func writeZIP(to io.Writer, files map[string][]byte) error {
	archive := zip.NewWriter(to)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		w, err := archive.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Store, Modified: time.Now()})
		if err == nil {
			_, err = w.Write(files[name])
		}
		if err != nil {
			return fmt.Errorf("write %s: %w", name, err)
		}
	}
	return archive.Close()
}

// writeReport is `job report`.
func (r fileRequest) writeReport(from runs.Reader, to io.Writer) error {
	p := &r.page.painter
	fits := func() error {
		if r.job.CrossValidation != nil && r.page.hasTooManyAnswers(r.job) {
			return tooLargeToExamine(r.job, "the folds have too many predictions")
		}
		return p.checkSize(r.job)
	}
	return p.borrow(r.ctx, fits, func() error {
		content, err := wholeReport(r.ctx, from, r.job.Job, r.best, nil, r.page.Local)
		if err == nil {
			_, err = to.Write(content)
		}
		return err
	})
}
