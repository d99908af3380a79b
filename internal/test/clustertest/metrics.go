package clustertest

import (
	"net/http"
	"net/http/httptest"
)

// Scrape returns the process's page of metrics.
func (p *Process) Scrape() string {
	page := httptest.NewRecorder()
	p.Metrics.Page().ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	return page.Body.String()
}
