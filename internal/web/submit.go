package web

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"google.golang.org/grpc/codes"

	"convoy/api"
	"convoy/data"
	"convoy/digest"
	"convoy/internal/apitext"
	"convoy/internal/data/core"
	"convoy/internal/prepare"
	"convoy/internal/system/failure"
	"convoy/internal/zoo"
	"convoy/job"
)

const (
	maxFormBytes = 256 << 10
	firstJob     = "model: lenet-relu\ndata: digits\nepochs: 3\noptimizer:\n  lr: 0.2\n"
)

// jobTemplates are the job files that the form offers, each for a parameter of its address. The data set is for a
// cluster that holds none.
var jobTemplates = []struct{ parameter, file, data string }{
	{"effort", "model:\n  pretrained: false\ndata: %s\neffort: 2\n", "digits"},
	{"pretrained", "model:\n  name: " + zoo.DefaultPretrainedModel + "\n  pretrained: true\ndata: %s\n", "photos"},
	{"auto", "model: auto\neffort: 1\ndata: %s\n", "photos"},
}

// draft is the form for a job.
type draft struct {
	*visit
	ID   string // makes a double click submit only one job
	File string
	Set  string // the manifest's digest of the chosen data set, or ""
	Sets []*api.SetUsage
}

var errNoSubmit = refusal(codes.PermissionDenied, "this page takes no jobs: it is only for watching, or belongs to one run")

// form offers a first job, one of jobTemplates, or the file of the job that the query names.
func (v *visit) form() view {
	v.Static, v.ctx = true, context.WithoutCancel(v.ctx) // no stream would bring late data
	if !v.MaySubmit() {
		return v.failed(errNoSubmit)
	}
	d := draft{visit: v, ID: rand.Text(), File: firstJob, Sets: v.heldSets()}
	for _, t := range jobTemplates {
		if !v.Query.Has(t.parameter) {
			continue
		}
		if len(d.Sets) > 0 {
			t.data, d.Set = d.Sets[0].Name, d.Sets[0].Manifest
		}
		d.File = fmt.Sprintf(t.file, strconv.Quote(t.data))
	}
	if id := v.Query.Get("job"); id != "" {
		j := v.status(id)
		if r, err := job.ParseRecipe([]byte(j.GetRecipe())); err == nil {
			d.File, d.Set = j.JobFile, r.Data.Manifest
		}
	}
	return d.view()
}

func (d draft) view() view { return view{"New job", d, []string{"submit"}} }

// heldSets returns the data sets that were uploaded to the cluster.
func (v *visit) heldSets() []*api.SetUsage {
	return ask(v, &v.page.sets, "", nil, func(ctx context.Context) ([]*api.SetUsage, time.Duration, error) {
		usage, err := v.page.cluster.Usage(ctx, &api.UsageRequest{Sets: true})
		sets := slices.DeleteFunc(usage.GetSets(), func(s *api.SetUsage) bool { return s.Kind != api.SetKind_SET_KIND_DATA })
		return apitext.SortSetsByNameThenNewest(sets), 0, err
	})
}

func (p *Page) submit(w http.ResponseWriter, r *http.Request) {
	v := p.newVisit(r.Context(), "submit", nil)
	v.Static = true
	if !v.MaySubmit() {
		v.respond(w, v.failed(errNoSubmit))
		return
	}
	d := draft{visit: v, Sets: v.heldSets()}
	r.Body = http.MaxBytesReader(w, r.Body, maxFormBytes)
	var j prepare.Job
	err := d.read(r)
	if err == nil {
		j, err = d.prepare()
	}
	if err != nil {
		v.Problem = refusal(codes.InvalidArgument, "%v", err)
		v.respond(w, d.view())
		return
	}
	defer j.Close()
	// The content counts, because people go back to a form and change it.
	request := digest.Of([]byte(d.ID + d.Set + d.File)).String()
	s, err := p.cluster.Submit(r.Context(), j.Submission(request, cmp.Or(d.Visitor.Name, "web")))
	if err != nil {
		v.Problem = err
		v.respond(w, d.view())
		return
	}
	p.changed(w, "./?job="+url.QueryEscape(s.Job))
}

// read takes a posted form. An uploaded file replaces the text.
func (d *draft) read(r *http.Request) error {
	if err := cmp.Or(r.ParseForm(), r.ParseMultipartForm(maxFormBytes)); err != nil && !errors.Is(err, http.ErrNotMultipart) {
		return fmt.Errorf("%w: send a job file of less than %d KiB", err, maxFormBytes>>10)
	}
	d.ID, d.File, d.Set = cmp.Or(r.PostFormValue("id"), rand.Text()), r.PostFormValue("file"), r.PostFormValue("set")
	upload, _, err := r.FormFile("upload")
	if err != nil {
		return nil // there is none
	}
	content, err := io.ReadAll(upload)
	d.File = string(content)
	return errors.Join(err, upload.Close())
}

// prepare checks the job. Neither it nor the cluster opens a path that the file names.
func (d *draft) prepare() (prepare.Job, error) {
	f, err := job.Parse([]byte(d.File), "job file")
	if err != nil {
		return prepare.Job{}, err
	}
	set, err := d.openSet(f)
	if err != nil {
		return prepare.Job{}, err
	}
	j, err := prepare.Opener{Offline: !d.page.Downloads}.ForVisitor(d.ctx, f, set)
	if errors.Is(err, failure.ErrUnreachable) && !d.page.Downloads {
		err = errors.New("a coordinator downloads no weights: open this form with `coordinator job web` on your machine, or use `coordinator job submit`; with `pretrained: false` in the group model, the job trains from scratch")
	}
	return j, err
}

func (d *draft) openSet(f job.File) (*data.Set, error) {
	if d.Set == "" && f.Data.Dir == "" && f.Data.TestSplit == "" && core.Builtin(f.Data.Name) {
		return data.Digits(), nil
	}
	held, err := d.heldSet(f.Data)
	if err != nil {
		return nil, f.Errorf("data", "%v: choose a data set from the list, or upload yours with `coordinator job submit`", err)
	}
	return prepare.HeldSet(d.ctx, d.page.cluster, held)
}

// heldSet returns the data set that was chosen, or else the one that the file names.
func (d *draft) heldSet(named job.Source) (*api.SetUsage, error) {
	if d.Set == "" && named.Dir != "" {
		return nil, errors.New("the page reads no folders")
	}
	if d.Set == "" && named.TestSplit != "" {
		return nil, errors.New("test_split needs a folder, because the cluster's data sets are already split")
	}
	meant := slices.DeleteFunc(slices.Clone(d.Sets), func(set *api.SetUsage) bool {
		return set.Manifest != d.Set && (d.Set != "" || set.Name != named.Name)
	})
	switch {
	case len(meant) == 1:
		return meant[0], nil
	case len(meant) > 1:
		return nil, fmt.Errorf("the cluster has %d data sets named %.40q", len(meant), named.Name)
	case d.Set != "":
		return nil, errors.New("the chosen data set was deleted")
	}
	return nil, fmt.Errorf("the cluster has no data set %.40q", named.Name)
}
