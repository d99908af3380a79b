package web

import (
	"crypto/rand"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"convoy/api"
	"convoy/client"
	"convoy/job"
)

// draft is the form for a job. Its ID makes a double click submit only one.
type draft struct{ ID, File string }

func newDraft(file string) *draft { return &draft{strings.ToLower(rand.Text()), file} }

func form(w http.ResponseWriter, _ *http.Request) {
	respond(w, view{Served: true, Draft: newDraft("model: lenet-relu\ndata: digits\nepochs: 3\n")}, http.StatusOK)
}

// submit passes a job file to the cluster. It opens no path that the file names.
func (s *Page) submit(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, 256<<10)
	if err := r.ParseForm(); err != nil {
		respond(w, view{Served: true, Problem: err.Error() + ": send a form of at most 256 KiB"}, http.StatusBadRequest)
		return
	}
	file := r.PostForm.Get("file")
	f, err := job.Parse([]byte(file), "job file")
	if err == nil && (f.Data.Dir != "" || f.Weights.From != "") {
		err = errors.New("the page reads no files: submit jobs with data.dir or model.weights with `coordinator job submit`")
	}
	var status *api.JobStatus
	if err == nil {
		status, err = s.cluster.Submit(r.Context(), client.Submission{RequestID: r.PostForm.Get("id"), File: []byte(file), Owner: "web"})
	}
	if err != nil {
		respond(w, view{Served: true, Problem: err.Error(), Draft: newDraft(file)}, http.StatusBadRequest)
		return
	}
	s.expire()
	redirect(w, "./?job="+url.QueryEscape(status.Job))
}
