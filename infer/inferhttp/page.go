package inferhttp

import (
	_ "embed"
	"net/http"
	"strings"
)

var (
	//go:embed page/index.html
	pageHTML string
	//go:embed page/page.css
	pageCSS string
	//go:embed page/page.js
	pageJS string
)

const pagePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

// pageFile returns the web UI's HTML, style sheet or script.
func pageFile(header http.Header, r *http.Request, name string) response {
	header.Set("Content-Security-Policy", pagePolicy)
	asked, _, _ := strings.Cut(r.RequestURI, "?") // still has the prefix
	switch last := asked[strings.LastIndex(asked, "/")+1:]; {
	case name == "page.css":
		return response{http.StatusOK, "text/css; charset=utf-8", []byte(pageCSS)}
	case name == "page.js":
		return response{http.StatusOK, "text/javascript; charset=utf-8", []byte(pageJS)}
	case last != "": // the page's relative links need the slash
		header.Set("Location", "./"+last+"/")
		return response{http.StatusSeeOther, "text/plain", nil}
	}
	return response{http.StatusOK, "text/html; charset=utf-8", []byte(pageHTML)}
}
