package browser

import "testing"

func TestPage(t *testing.T) {
	c := startCluster(t, []string{"a"})
	c.startWorker()
	page := "http://" + c.pages["a"] + "/"
	b := openBrowser(t, []string{page})
	id := c.submit("model: lenet-relu\ndata: digits\nepochs: 1\n")
	b.visit(page + "?job=" + id)
	b.shows("main", "finished")
	var status map[string]any
	c.read(&status, "job", "status", id)
	t.Log(status, b.value("document.title"))
}
