package web

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"fmt"
	"html/template"
	"io/fs"
	"strings"
	"sync"

	"convoy/api"
	"convoy/internal/apitext"
	"convoy/internal/cluster/ledger"
	"convoy/internal/runs"
	"convoy/internal/system/host"
	"convoy/internal/text"
	"convoy/internal/text/printable"
)

//go:embed assets templates
var files embed.FS

// An asset is a style sheet or a script. It is inlined in the page, which saves requests and makes
// a report one file.
type asset struct{ content, hash string }

var style, script = assetOf("assets/*.css"), assetOf("assets/*.js")

func assetOf(pattern string) func() asset {
	return sync.OnceValue(func() asset {
		var all []byte
		names, _ := fs.Glob(files, pattern) // embedded files can always be read
		for _, name := range names {
			content, _ := files.ReadFile(name)
			all = append(all, bytes.ReplaceAll(content, []byte("\r"), nil)...) // as a browser does before it hashes
		}
		sum := sha256.Sum256(all)
		return asset{string(all), "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"}
	})
}

// policy returns the Content-Security-Policy of a page, which allows requests only to its own server.
func policy() string {
	return "default-src 'none'; img-src data:; form-action 'self'; base-uri 'none'; frame-ancestors 'none'; " +
		"connect-src 'self'; worker-src 'self'; style-src " + style().hash + "; script-src " + script().hash
}

var templates = sync.OnceValue(func() *template.Template {
	return template.Must(template.New("").Funcs(template.FuncMap{
		"style":  func() template.CSS { return template.CSS(style().content) },
		"script": func() template.JS { return template.JS(script().content) },

		"phase": api.Phase.Name, "loss": text.Loss, "trainLoss": apitext.TrainLoss, "testLoss": apitext.TestLoss,
		"percent": text.Percent, "rate": text.Rate, "time": text.Local, "short": text.Short,
		"sweepPhase": apitext.SweepPhase, "size": host.Bytes, "join": strings.Join, "meanLoss": ledger.MeanLoss,
		"count": text.NumberOf, "name": printable.Text, "metric": apitext.Metric, "words": apitext.Words, "heading": heading, "labelled": labelled,
		"baseline":       apitext.Baseline,
		"bestFirst":      bestFirst,
		"aboutIntervals": aboutIntervals,
		"whyLagging":     runs.WhyLagging,
		"conditions":     apitext.ConditionsOf,
		"faultTolerance": func(s *api.ClusterStatus) string { return capitalised(apitext.FaultTolerance(s)) },
		"inService":      apitext.InService,
		"loading":        runs.Loading,
		"extracting":     runs.Extracting,

		"ms":     func(seconds float64) string { return fmt.Sprintf("%.1f ms", 1000*seconds) },
		"wanted": func(share float64) string { return fmt.Sprintf("%.4g %%", 100*share) },
		// A dot of a single example stays visible.
		"opacity": func(density float64) string { return fmt.Sprintf("%.2f", 0.5+density/2) },
	}).ParseFS(files, "templates/*.html"))
})

// fragment renders a part of a view. The templates escape markup in names, and it escapes direction
// marks and control characters.
func fragment(name string, data any) (template.HTML, error) {
	var b strings.Builder
	err := templates().ExecuteTemplate(&b, name, data)
	html := strings.TrimSpace(b.String())
	if name != "submit" { // the form gives the visitor's own text back
		html = printable.Lines(strings.ReplaceAll(html, "\r\n", "\n"))
	}
	return template.HTML(html), err
}

// render renders the parts of a view, behind the visit's notices.
func (v *visit) render(shown view) (update, error) {
	u := update{Title: strings.TrimPrefix(shown.title+" · Convoy", " · ")}
	for _, name := range append([]string{"notices"}, shown.parts...) {
		part, err := fragment(name, shown.data)
		if err != nil {
			return u, err
		}
		u.Parts = append(u.Parts, &part)
	}
	return u, nil
}

func (v *visit) document(shown view) ([]byte, error) {
	u, err := v.render(shown)
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	err = templates().ExecuteTemplate(&b, "layout.html", struct {
		*visit
		Content update
	}{v, u})
	return b.Bytes(), err
}
