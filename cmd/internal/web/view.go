package web

import (
	"bytes"
	"crypto/sha256"
	_ "embed" // the page's files
	"encoding/base64"
	"fmt"
	"html/template"
	"iter"
	"slices"
	"sync"

	"convoy/api"
	"convoy/cmd/internal/text"
)

var (
	//go:embed page.html
	markup string
	//go:embed page.css
	style string
	//go:embed page.js
	script string
)

var policy = "default-src 'none'; img-src data:; connect-src 'self'; form-action 'self'; base-uri 'none'; style-src " + hash(style) + "; script-src " + hash(script)

func hash(content string) string {
	sum := sha256.Sum256([]byte(content))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}

var templates = sync.OnceValue(func() *template.Template {
	return template.Must(template.New("page").Funcs(template.FuncMap{
		"style":  func() template.CSS { return template.CSS(style) },
		"script": func() template.JS { return template.JS(script) },
		"ms":     func(seconds float64) string { return fmt.Sprintf("%.1f ms", 1000*seconds) },
		"phase":  text.Phase, "loss": text.Loss, "accuracy": text.Accuracy, "rate": text.Rate,
	}).Parse(markup))
})

// view is the input of page.html.
type view struct {
	Served, Live, ByTime bool
	Problem              string
	Jobs, Chosen         []*api.JobStatus
	Cluster              *api.ClusterStatus
	Charts               []chart
	Network              *network
	Records              *records
	Draft                *draft
}

func (v view) Shows(j *api.JobStatus) bool { return slices.Contains(v.Chosen, j) }

func render(name string, v view) ([]byte, error) {
	var b bytes.Buffer
	err := templates().ExecuteTemplate(&b, name, v)
	return b.Bytes(), err
}

// Report returns a job's page as one file without scripts.
func Report(j *api.JobStatus, rows iter.Seq2[*api.LedgerRow, error]) ([]byte, error) {
	var c curves
	if err := c.read(rows); err != nil {
		return nil, err
	}
	jobs := []*api.JobStatus{j}
	return render("page", view{Chosen: jobs, Charts: charts(jobs, []*curves{&c}, false)})
}
