package cli

import (
	"net/http"
	"strings"
	"testing"
)

func TestProbes(t *testing.T) {
	var urls []string
	serve := func(p Probes) error {
		stop, err := p.Serve(Security{}, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), func(url string) { urls = append(urls, url) })
		if err == nil {
			t.Cleanup(stop)
		}
		return err
	}
	if err := serve(Probes{}); err != nil || len(urls) > 0 {
		t.Fatal("by default:", urls, err)
	}
	if err := serve(Probes{"127.0.0.1:0", "127.0.0.1:0"}); err != nil {
		t.Fatal(err)
	}
	taken := strings.Split(urls[0], "/")[2]
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	for url, want := range map[string]int{urls[0]: 200, urls[1] + "heap": 200, urls[1] + "cmdline": 404, "http://" + taken + "/debug/pprof/": 404} {
		answer, err := client.Get(url)
		if err != nil || answer.Body.Close() != nil || answer.StatusCode != want {
			t.Errorf("%s: %v, %v", url, answer, err)
		}
	}
	if serve(Probes{"127.0.0.1:0", taken}) == nil {
		t.Error("a port that is taken is accepted")
	}
}

func TestProfilesStayOnLoopback(t *testing.T) {
	for _, address := range []string{":0", "0.0.0.0:0", "[::]:0"} {
		p := Probes{Pprof: address}
		if p.Check(Security{}) == nil || p.Check(Security{Dir: "key"}) == nil || p.Check(Security{insecure: true}) != nil {
			t.Errorf("%s: want it only with --insecure", address)
		}
	}
}
