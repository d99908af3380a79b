package web

// serveFiles adds the routes that give visitors a job's model, its exports and its report.
func (p *Page) serveFiles() {}
