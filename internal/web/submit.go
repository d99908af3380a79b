package web

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"google.golang.org/grpc/codes"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/prepare"
	"convoy/internal/system/bounded"
	"convoy/internal/system/failure"
	"convoy/internal/text/printable"
	"convoy/job"
)

const maxFormBytes = 256 << 10

var errNoWeights = errors.New("a coordinator downloads no weights: open this form with `coordinator job web` on your machine, " +
	"or use `coordinator job submit`; with `pretrained: false` in the group model, the job trains from scratch")

// submit takes the form. assets/form.js asks for plain text, and gets the job's address or the error. A browser
// without scripts is led to the job, or gets the form back.
func (p *Page) submit(w http.ResponseWriter, r *http.Request) {
	v := p.newVisit(r.Context(), "submit", r.URL.Query())
	v.Static = true
	if !v.MaySubmit() {
		http.Error(w, errNoSubmit.Error(), httpStatus(errNoSubmit))
		return
	}
	r.Body = http.MaxBytesReader(w, r.Body, maxFormBytes)
	d := v.newDraft()
	s, err := d.submit(r)
	switch byScript := r.Header.Get("Accept") == "text/plain"; {
	case err != nil && byScript:
		http.Error(w, printable.Lines(err.Error()), httpStatus(err))
	case err != nil:
		v.Problem = err
		v.respond(w, d.view())
	case byScript:
		p.changes.Add(1)
		w.Header().Set("Location", addressOfJob(s))
		w.WriteHeader(http.StatusCreated)
	default:
		p.changed(w, addressOfJob(s))
	}
}

func addressOfJob(s *api.JobStatus) string { return "./?job=" + url.QueryEscape(s.Job) }

// submit reads a posted form, and submits its job. Neither it nor the cluster opens a path that the file names.
func (d *draft) submit(r *http.Request) (*api.JobStatus, error) {
	content, name, err := d.read(r)
	var f job.File
	if err == nil {
		f, err = job.Parse(content, name)
	}
	if err != nil {
		return nil, refusal(codes.InvalidArgument, "%s", adviceForForm(err.Error()))
	}
	if d.Problem != nil && httpStatus(d.Problem) != http.StatusNotFound { // a repeated job may have been deleted
		return nil, d.Problem
	}
	j, err := prepare.Opener{Offline: !d.page.Downloads}.Form(d.ctx, prepare.Form{File: f, Sets: d.held, Store: d.page.cluster, Repeats: d.repeats})
	if errors.Is(err, failure.ErrUnreachable) && !d.page.Downloads && !isLost(err) {
		err = errNoWeights
	}
	if err != nil {
		return nil, refusal(codes.InvalidArgument, "%s", adviceForForm(err.Error()))
	}
	defer j.Close()
	// The content counts, because people go back to a form and change it.
	request := digest.Of(append([]byte(d.ID), content...)).String()
	return d.page.cluster.Submit(d.ctx, j.Submission(request, cmp.Or(d.Visitor.Name, "web")))
}

// read takes the typed text of a posted form. It returns the uploaded file and its name, or else that text.
func (d *draft) read(r *http.Request) (content []byte, name string, err error) {
	if err := cmp.Or(r.ParseForm(), r.ParseMultipartForm(maxFormBytes)); err != nil && !errors.Is(err, http.ErrNotMultipart) {
		return nil, "", fmt.Errorf("%w: send a job file of less than %d KiB", err, maxFormBytes>>10)
	}
	d.ID, d.File = cmp.Or(r.PostFormValue("id"), rand.Text()), r.PostFormValue("file")
	upload, about, err := r.FormFile("upload")
	if err != nil { // there is none
		return []byte(d.File), "job file", nil
	}
	content, err = bounded.ReadAll(upload, maxFormBytes)
	return content, fmt.Sprintf("%.80s", printable.Text(about.Filename)), errors.Join(err, upload.Close())
}
