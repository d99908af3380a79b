# What a developer types; `make help` lists it. .ci/run and release-check together
# run every test.

SHELL := /bin/bash
.DEFAULT_GOAL := help

# Go's tools spend a fifth of their time on collecting garbage. This changes no key of the build cache.
LESS_GC := GOGC=600
TOOL := GOGC=300 go tool -modfile=tools/go.mod
COMPOSE ?= $(shell docker compose version >/dev/null 2>&1 && echo docker compose || echo docker-compose)
ENGINE := $$(timeout 20 docker version >/dev/null 2>&1 || echo tools/engine.sh)
QEMU ?= $(shell command -v qemu-aarch64-static || command -v qemu-aarch64)
SYSTEMS := linux-amd64 linux-arm64 darwin-amd64 darwin-arm64 windows-amd64 windows-arm64
ARCHES := amd64 arm64
# Linux has a second wheel, with static programs, for musl.
WHEELS = $(SYSTEMS) $(patsubst linux-%,musl-%,$(filter linux-%,$(SYSTEMS)))
FUZZTIME ?= 10s
SEEDS ?= 10000
FIRST ?= 1
PARALLEL ?= 4
RACETIME ?= 20m
PACKAGES ?= ./...
TIMEOUT ?= 8h

# A target with seeds has SEEDS of them from FIRST on. It divides them into SHARES equal shares, and
# takes the one with the number SHARE, counted from 0.
SHARE ?= 0
SHARES ?= 1
export SHARE SHARES
count = $$(( ($(SEEDS) + $(SHARES) - 1) / $(SHARES) ))
first = $$(( $(FIRST) + $(SHARE) * $(count) ))

# Tests and linters use Go's default flags, so they share the build cache with a plain
# `go test ./...`. Only the programs are compiled differently: without cgo, and without paths.
# On Linux they still link the C library, to load a GPU's driver, unless they have the tag static.
NO_CGO := $(LESS_GC) CGO_ENABLED=0 GOFLAGS="$(GOFLAGS) -trimpath"

# The race detector and arm64 each need a build of their own. It has no debugging information, and
# inlines nothing in the large libraries. make fused and make arm64 share theirs.
LEAN := GOFLAGS="$(GOFLAGS) -gcflags=all=-dwarf=false $(foreach library,github.com gorgonia.org gonum.org google.golang.org,'-gcflags=$(library)/...=-dwarf=false -l')"

# These tags keep long tests and generators out of the build of a plain `go test ./...`.
LONG := long,generator
TAGS := released,faults,$(LONG)

# Go's test cache sees neither the programs that a test starts, nor that a new clone has the same
# files. CHANGED sees both. With SKIP_UNCHANGED=1 it leaves out what has passed with the same inputs.
TEST := go test -vet=off -count=1 -toolexec 'env $(LESS_GC)'
CHANGED := bin/changed

# $(call found,RULE,PATTERN) runs the tests that internal/test/findtests finds by that rule, in the packages that match.
found = $(CHANGED) -packages "$$(bin/findtests $1 | grep -E '$2')" $@ $(TEST) -exec "'$(CURDIR)/bin/findtests' $1"

# The checks of Python, the browser and the deployments name their own files after -reads. Of the
# programs they name only these generated descriptions. The release check runs them in any case.
INTERFACES := docs/reference/commands.md docs/reference/job-keys.md docs/output.schema.json

# For tests that start the programs of `make build`.
PROGRAMS := TEST_BIN="$(CURDIR)/bin"

# Packages whose bits have to be those of amd64 on arm64 too. Their tests pin digests.
# Those that are left out under emulation or the race detector say so themselves:
# internal/test/skip.
ARM64 := ./internal/data/core ./internal/data/augment ./internal/data/digits ./internal/data/codec ./internal/data/inflate ./internal/data ./internal/data/imagefile ./internal/data/resize ./internal/data/shard ./internal/data/split ./internal/data/preprocess ./digest ./infer ./job ./kernels/... ./internal/zoo ./nn ./optim ./internal/numeric/floats ./internal/numeric ./internal/numeric/rng

# These tests link the large libraries, which only the release check compiles for arm64.
ARM64_HEAVY := ./data ./internal/data/arrays ./internal/data/decode ./internal/data/formats ./models

# CI looks for races in the packages whose goroutines share state for a whole job. The release check takes all.
RACE := ^./(client|infer|internal/(cluster|coordinator|numeric)|optim|ps|test/stories|worker)

PUREGO := ./kernels/... ./internal/data/preprocess ./internal/data/codec ./internal/data/inflate ./internal/data ./internal/data/imagefile ./internal/data/resize

# Packages with files of their own for macOS or Windows.
NATIVE := ./ps ./internal/system/host ./internal/lab/local ./internal/system/platform ./kernels/gpu/opencl

.PHONY: help
help: ## list the targets
	@sed -n 's/^\([a-z0-9-]*\):.*## /\1\t/p' Makefile | expand -t 16

.PHONY: build
build: ## bin/coordinator and bin/worker
	$(NO_CGO) go build -o bin/ ./cmd/...

.PHONY: platforms
platforms: ## both programs for Linux, macOS and Windows, amd64 and arm64, each in a folder of bin; static, so without GPUs on Linux
	for system in $(SYSTEMS); do \
		GOOS=$${system%-*} GOARCH=$${system#*-} $(NO_CGO) go build -tags static -ldflags "-s -w" -o bin/$$system/ ./cmd/... || exit 1; done

.PHONY: dist
dist: build ## dist: archives, .deb and .rpm for Linux on ARCHES, wheels for SYSTEMS, and their checksums
	tools/dist.sh "$(ARCHES)" "$(strip $(WHEELS))"

.PHONY: wheels
wheels: ## bin/wheels: only the Python package's wheels for SYSTEMS
	rm -rf bin/wheels
	tools/wheels.sh bin/wheels $(WHEELS)

.PHONY: reference
reference: build ## docs/reference: generate commands.md and job-keys.md from the help texts, and grpc.md from api/*.proto
	$(TEST) ./internal/coordinator -run '^TestGRPCReference$$' -update
	go -C tools run ./man markdown "$(CURDIR)/docs/reference" "$(CURDIR)/bin/coordinator" "$(CURDIR)/bin/worker"

bin/debian.tar:
	tools/need.sh mmdebstrap
	mkdir -p bin
	mmdebstrap --variant=essential --include=systemd,dbus,rpm bookworm >$@.part
	mv $@.part $@

.PHONY: dist-test
dist-test: ARCHES = $(shell go env GOARCH)
dist-test: SYSTEMS :=
dist-test: dist bin/debian.tar ## the packages in clean containers with systemd; needs root
	tools/need.sh dockerd:docker.io iptables ip:iproute2
	$(ENGINE) tools/dist-test.sh

.PHONY: windows
windows: SYSTEMS := windows-amd64
windows: build platforms ## the Windows programs under wine compute what this machine computes
	tools/need.sh wine wine:wine64 x86_64-w64-mingw32-gcc:gcc-mingw-w64-x86-64-win32
	tools/windows.sh

# The programs that choose tests. They are built, because `go run` would obey the tests' GOARCH.
.PHONY: selection
selection:
	@go build -o bin/ ./internal/test/changed ./internal/test/findtests

.PHONY: test
test: selection ## the quick tests, as `go test ./...` runs them; ends with the slowest packages
	$(CHANGED) -packages "$(PACKAGES)" $@ go test -count=1

# GOLDEN_DIR, MNIST_DIR and CIFAR_DIR name more results of PyTorch, and real data.
.PHONY: test-long
test-long: build selection ## the tests that `make test` leaves out: long stories, further seeds, the programs
	TEST_LONG=1 $(PROGRAMS) $(call found,long) -tags $(LONG) -timeout 30m

.PHONY: test-large
test-large: build selection ## the tests that are too slow for CI: large networks, large sets, further cases
	TEST_LARGE=1 TEST_LONG=1 $(PROGRAMS) $(call found,large) -tags $(LONG) -p 1 -parallel 2 -timeout 60m

.PHONY: flakes
flakes: build ## repeat the tests of PACKAGES: shuffled, under load, without root, with GOMAXPROCS from 1 to 64
	$(PROGRAMS) tools/flakes.sh $(PACKAGES)

# The targets of the release check, with their time limits. CI runs the last row only if its files change.
RELEASE := released-all:60m test-large:90m race-all:60m faults:60m avx512:70m gpu-all:90m \
	lifetime:40m projects:30m random-jobs:20m layouts:30m fuzz:40m modules:60m oldest:90m interop:60m \
	platforms:60m arm64-all:40m wheels:60m vet-systems:20m windows:30m dist-test:30m \
	compose-test:30m s3-test:30m slurm-test:30m kubernetes-test:40m \
	python-test:30m grpc-guide:20m browser:20m manifests:20m computers:20m

.PHONY: release-check
release-check: ## all that CI does not always run; continues where it stopped; ALL_SEEDS=1 takes all seeds; needs root
	tools/need.sh protoc:protobuf-compiler chromium dockerd:docker.io iptables ip:iproute2 $(filter docker-compose,$(COMPOSE))
	TEST_HUB=1 tools/release-check.sh $(RELEASE)

.PHONY: check
check: format vet lint python scripts fused generated manifests released purego arm64 race ## linters, generated code, the releases, and the tests in other configurations

.PHONY: check-changed
check-changed: ## test, check and test-long, without what has passed with the same inputs
	SKIP_UNCHANGED=1 $(MAKE) --keep-going test check test-long

.PHONY: format
format: ## gofumpt has nothing to change
	@out=$$($(TOOL) gofumpt -l .) && if [ -n "$$out" ]; then \
		echo "not formatted, run \`$(TOOL) gofumpt -w .\`:"; echo "$$out"; exit 1; fi

.PHONY: vet
vet: ## go vet, for amd64 and arm64
	$(LESS_GC) GOARCH=amd64 go vet -tags $(TAGS) ./... ./test/bench
	$(LESS_GC) $(LEAN) GOARCH=arm64 go vet $(ARM64)
	$(LESS_GC) go -C tools/browser vet .

.PHONY: vet-systems
vet-systems: ## go vet for the packages that have files for macOS or Windows
	GOOS=darwin GOARCH=arm64 $(NO_CGO) go vet -tags long $(NATIVE)
	GOOS=windows $(NO_CGO) go vet -tags long $(NATIVE)

.PHONY: lint
lint: ## staticcheck and errcheck
	$(TOOL) staticcheck -tags $(TAGS) ./... ./test/bench
	$(TOOL) errcheck -tags $(TAGS) ./... ./test/bench
	for name in staticcheck errcheck; do tool=$$($(TOOL) -n $$name) && (cd tools/browser && "$$tool" .) || exit 1; done

.PHONY: python
python: ## ruff and mypy on Python, except the older scripts; ruff on notebooks; the package's layers
	tools/python.sh

.PHONY: scripts
scripts: ## shellcheck on shell scripts, oxlint and tsc on JavaScript, except the older files
	tools/scripts.sh

.PHONY: python-test
python-test: selection ## the Python package from a git URL and from a wheel; its tests, and the notebook in a real kernel
	$(CHANGED) -reads "python .python-version examples README.md docs/guides/python.md docs/guides/pytorch.md $(INTERFACES) \
		tools/python-test.sh tools/wheels.sh tools/version.sh tools/venv.sh \
		cmd/internal/cli cmd/internal/cli/commands/modulecmd internal/data/examples infer internal/modelfile internal/hub" $@ tools/python-test.sh

.PHONY: grpc-guide
grpc-guide: build selection ## the commands of docs/guides/grpc.md, with grpcurl and with generated Python stubs; needs jq
	$(PROGRAMS) $(CHANGED) -reads "docs/guides/grpc.md api keys internal/coordinator test/manual tools/grpc-guide.sh" $@ tools/grpc-guide.sh

.PHONY: modules
modules: ## PyTorch's modules import: the families of torchvision and timm, textbook networks and 200 random ones; no change of a script is lost
	TEST_LARGE=1 tools/python-test.sh -k 'test_agreement or test_mutations' -rP --show-capture stdout

.PHONY: oldest
oldest: build ## modules, scripts and exports with the oldest PyTorch and ONNX Runtime that work
	TEST_LARGE=1 tools/oldest.sh

.PHONY: sim
sim: ## SEEDS simulated clusters from seed FIRST on, and as many with lost disks, with rounds and in groups
	$(TEST) ./ps/protocol -tags $(LONG) -timeout $(TIMEOUT) -v -run '^TestSimulated(Faults|LostDisks|Rounds|Groups)$$' -sim.first $(first) -sim.seeds $(count) -sim.disks $(count) -sim.rounds $(count)

.PHONY: random-jobs
random-jobs: ## SEEDS random job files from seed FIRST on: each is rejected, or trains, evaluates and exports
	$(TEST) ./test/randomjobs -tags $(LONG) -timeout $(TIMEOUT) -v -run '^TestRandomJobs$$' -jobs.first $(first) -jobs.seeds $(count)

.PHONY: lifetime
lifetime: SEEDS = 200
lifetime: build ## 200 token clusters from seed FIRST on, PARALLEL at a time, live through lost folders, moves and restores
	$(PROGRAMS) $(TEST) -tags $(LONG) -timeout $(TIMEOUT) -parallel $(PARALLEL) ./test/lifetime -lifetime.first $(first) -lifetime.seeds $(count)

.PHONY: projects
projects: SEEDS = 100
projects: build ## 100 projects from seed FIRST on, PARALLEL at a time, live through new photos, corrections and models
	$(PROGRAMS) $(TEST) -v -tags $(LONG) -timeout $(TIMEOUT) -parallel $(PARALLEL) ./test/projects -projects.first $(first) -projects.seeds $(count)

.PHONY: fused
fused: selection ## the compiler fuses no product into a sum on arm64, which would change bits
	TEST_FUSED=1 $(LESS_GC) $(LEAN) $(CHANGED) -packages ./test/archtest $@ $(TEST) -gcflags=all= -timeout 40m -run TestNothingIsFused

.PHONY: generated
generated: ## generated code is what its sources generate
	$(NO_CGO) tools/generated.sh

.PHONY: manifests
manifests: build selection bin/helm ## the chart and the files for Kubernetes and systemd fit the API's types and the programs; man pages
	$(LESS_GC) $(CHANGED) -reads "deploy tools/deploy tools/man tools/go.mod internal/system/mksecrets $(INTERFACES)" $@ \
		go -C tools test -vet=off -count=1 -gcflags "k8s.io/...=-l -N -dwarf=false" ./...

.PHONY: released
released: build ## what each release stored opens, and a cluster of the previous release upgrades under a job
	$(LESS_GC) $(PROGRAMS) $(TEST) -tags released -timeout 60m ./test/released

.PHONY: released-all
released-all: build ## the same with the programs of all releases instead of their recordings, and with large networks
	$(LESS_GC) $(PROGRAMS) $(TEST) -tags released -timeout 60m ./test/released -all

.PHONY: purego
purego: selection ## the kernels without assembly
	go vet -tags purego ./kernels/...
	$(CHANGED) -packages "$(PUREGO)" $@ $(TEST) -tags purego -short

.PHONY: arm64
arm64: selection ## the tests that pin bits, on arm64 under qemu
ifeq ($(QEMU),)
	@echo "################################################################"
	@echo "# LEFT OUT: the bits on arm64. Install qemu-user-static to test #"
	@echo "################################################################"
else
	TEST_EMULATED=1 $(LEAN) GOARCH=arm64 $(CHANGED) -packages "$(ARM64)" $@ $(TEST) -tags static -short -timeout 40m -run '^Test' -exec $(QEMU)
endif

.PHONY: arm64-all
arm64-all: ## make fused and make arm64 for the packages with large libraries too; shares the build of make platforms
	tools/need.sh qemu-aarch64-static:qemu-user-static
	TEST_LARGE=1 $(MAKE) fused LEAN='$(NO_CGO)'
	$(MAKE) arm64 LEAN='$(NO_CGO)' ARM64="$(ARM64_HEAVY)"

.PHONY: avx512
avx512: ## the AVX-512 code, natively or under Bochs (BOCHS=1 forces that); run it after changing the generator
	tools/avx512.sh

# Without a GPU, the first OpenCL device is PoCL, which runs the GPU's kernels on the CPU.
DEVICE ?= gpu:0
GPU_PACKAGES := ./kernels/gpu/... ./test/gpu
GPU_TEST = $(TEST) -tags $(LONG) -p 1 -timeout 60m

.PHONY: gpu
gpu: build selection ## the GPU's kernels, networks and jobs against the CPU, on DEVICE; needs OpenCL, such as Debian's pocl-opencl-icd
	TEST_DEVICE=$(DEVICE) $(PROGRAMS) $(CHANGED) -packages "$(GPU_PACKAGES)" $@ $(GPU_TEST)

.PHONY: oclgrind
oclgrind: selection ## the GPU's kernels under a simulator that finds races and accesses out of bounds
	$(CHANGED) -reads "kernels/gpu tools/oclgrind.sh" $@ tools/oclgrind.sh 1

.PHONY: gpu-all
gpu-all: build ## make gpu with all built-in networks and more seeds, and make oclgrind with more seeds
	tools/need.sh /etc/OpenCL/vendors/pocl.icd:pocl-opencl-icd clinfo oclgrind
	TEST_DEVICE=$(DEVICE) $(GPU_TEST) ./kernels/gpu -seeds 400
	TEST_DEVICE=$(DEVICE) TEST_LARGE=1 $(PROGRAMS) $(GPU_TEST) ./test/gpu
	tools/oclgrind.sh 12

.PHONY: race
race: build selection ## the race detector on the tests that start goroutines, in the packages of a cluster and of inference
	CGO_ENABLED=1 $(LEAN) $(PROGRAMS) $(call found,race,$(RACE)) -race -short -timeout $(RACETIME) $(RACE_FLAGS)

.PHONY: race-all
race-all: ## make race for all packages, also those of the command line, the web UI and the readers of data
	$(MAKE) race RACE= RACE_FLAGS="-tags $(LONG)"

.PHONY: browser
browser: build selection ## the web UI in Chromium, on a cluster whose leader is killed; needs Linux
	$(CHANGED) -reads "tools/browser internal/web infer/inferhttp internal/formats/picture" $@ go -C tools/browser test -vet=off -count=1 -timeout 30m .

.PHONY: screenshots
screenshots: build ## docs/images: pictures of the web UI during real training
	go -C tools/browser test -vet=off -count=1 -run TestScreenshots . -screenshots "$(CURDIR)/docs/images"

PROMTOOL ?= $(or $(shell command -v promtool),$(CURDIR)/bin/promtool)

# Installing Debian 12's package would start a server, so it is only unpacked.
$(CURDIR)/bin/promtool:
	mkdir -p bin
	cd bin && apt-get download prometheus && dpkg-deb --fsys-tarfile prometheus_*.deb | tar -x --strip-components=3 ./usr/bin/promtool && rm prometheus_*.deb

.PHONY: monitoring
monitoring: selection $(PROMTOOL) ## metrics, alerts and the dashboard's queries under promtool, on a real cluster
	cd deploy/monitoring && $(PROMTOOL) check config prometheus.yml && $(PROMTOOL) check rules alerts.yml && $(PROMTOOL) test rules alerts_test.yml
	PROMTOOL=$(PROMTOOL) $(CHANGED) -packages ./test/monitoring $@ $(TEST) -tags $(LONG) -run TestStalledAndFailedJobsAlert

.PHONY: readme
readme: ## README's two commands as a stranger runs them, in a Windows-style copy of this checkout
	tools/in-copy.sh tools/readme.sh

.PHONY: layouts
layouts: SEEDS = 5000
layouts: ## 5,000 generated layouts of data sets from seed FIRST, with real words and with nonsense
	$(TEST) -tags $(LONG) -timeout $(TIMEOUT) -v ./test/layouts -first $(first) -layouts $(count)

.PHONY: fuzz
fuzz: ## every fuzz target for FUZZTIME (10s)
	tools/fuzz.sh $(FUZZTIME)

.PHONY: bench
bench: PARTS ?= all
bench: build ## test/bench/results: measure all tables on PHOTOS and SETS in about six hours, or PARTS such as readme or steps:lenet; needs root
	test/bench/torch/install.sh
	go run ./test/bench --photos "$(PHOTOS)" --sets "$(SETS)" $(PARTS)

.PHONY: interop
interop: build ## weights and exported models against PyTorch, timm, onnxruntime and OpenCV
	test/bench/torch/install.sh
	test/bench/torch/python test/bench/torch/interop.py --coordinator "$(CURDIR)/bin/coordinator"
	test/bench/torch/python test/bench/torch/interop_metadata.py --coordinator "$(CURDIR)/bin/coordinator"
	test/bench/torch/python test/bench/torch/interop_graph.py --coordinator "$(CURDIR)/bin/coordinator"
	test/bench/torch/python test/bench/torch/interop_photos.py --coordinator "$(CURDIR)/bin/coordinator"
	test/bench/torch/python test/bench/torch/interop_published.py --coordinator "$(CURDIR)/bin/coordinator"
	test/bench/torch/python test/bench/torch/interop_dinov2.py features --coordinator "$(CURDIR)/bin/coordinator"
	TEST_PYTHON="$(CURDIR)/test/bench/torch/python" go test -count=1 -run TestConverter ./internal/data/formats
	TEST_PYTHON="$(CURDIR)/test/bench/torch/python" go test -count=1 -v -run TestAgainstPydicom ./internal/data
	TEST_PYTHON="$(CURDIR)/test/bench/torch/python" go test -count=1 -v -run TestSamplesAgainst ./internal/data/imagefile
	TEST_PYTHON="$(CURDIR)/test/bench/torch/python" go test -count=1 -run TestWorkbookWriters ./internal/data/formats
	TEST_PYTHON="$(CURDIR)/test/bench/torch/python" go test -count=1 -run TestAgainstPillow ./internal/data/external
	TEST_PYTHON="$(CURDIR)/test/bench/torch/python" go test -count=1 -v -run 'TestAgainst(Timm|Transformers)' ./weights

.PHONY: images
images: ## the images convoy-coordinator and convoy-worker
	deploy/images.sh

.PHONY: compose-test
compose-test: build ## a Compose cluster through four kills, a prune, a reboot and a restore, with its client and a worker outside
	COMPOSE="$(COMPOSE)" $(ENGINE) deploy/compose-test.sh

.PHONY: compose-short
compose-short: build ## the beginning of compose-test: the images, one job through four kills, and its digest
	SHORT=1 COMPOSE="$(COMPOSE)" $(ENGINE) deploy/compose-test.sh

bin/helm: CONDA := kubernetes-helm=4
bin/kubernetes: CONDA := kubernetes-server=1.34 kubernetes-client=1.34 etcd coredns
bin/seaweedfs: CONDA := seaweedfs=4.18
bin/helm bin/kubernetes bin/seaweedfs:
	@command -v micromamba >/dev/null || { echo "install micromamba, which fetches $(CONDA) from conda-forge"; exit 1; }
	micromamba create --yes --quiet --prefix "$(CURDIR)/$@" --override-channels --channel conda-forge $(CONDA) || { rm -rf $@; exit 1; }

.PHONY: s3-test
s3-test: build bin/seaweedfs ## data sets in a real S3 server, also streamed by a cluster, through its faults
	tools/need.sh curl
	tools/s3-test.sh

.PHONY: kubernetes-manifests
kubernetes-manifests: bin/helm ## deploy/kubernetes: generate the manifests from deploy/chart
	deploy/manifests.sh deploy/kubernetes

.PHONY: kubernetes-test
kubernetes-test: build bin/helm bin/kubernetes ## the Indexed Job, the chart and the manifests on a real node, through the loss of pods; needs root
	tools/need.sh dockerd:docker.io iptables containerd runc /usr/lib/cni/bridge:containernetworking-plugins catatonit ip:iproute2 openssl
	$(ENGINE) sh -c 'tools/go-image.sh convoy-go && CONVOY_GO_IMAGE=convoy-go deploy/images.sh bin/images.tar'
	tools/node.sh deploy/kubernetes-test.sh

.PHONY: slurm-test
slurm-test: build ## deploy/slurm and mpirun on a real Slurm with three nodes, through requeues and kills, and with fifty; needs root
	tools/need.sh slurmctld:slurm-wlm munged:munge ip:iproute2 pgrep:procps mpirun.openmpi:openmpi-bin mpiexec.hydra:mpich
	tools/slurm.sh deploy/slurm/test.sh
	NODES=50 tools/slurm.sh deploy/slurm/test.sh fifty

.PHONY: computers
computers: build selection ## README's second machine and cluster, typed into network namespaces with firewalls
	$(CHANGED) -reads "README.md tools/computers.sh tools/namespaces.sh keys internal/cluster/port internal/cluster/bus cmd/internal/cli/serving $(INTERFACES)" $@ tools/computers.sh

.PHONY: chaos
chaos: build ## one job on real processes keeps its digest through kills, a partition and damaged messages
	TEST_LONG=1 $(PROGRAMS) $(TEST) -tags $(LONG) -v -run '^TestChaos$$' ./internal/lab/chaos

.PHONY: faults
faults: build ## real processes: 1 to 8 workers with up to 10 faults, a kill at every failpoint, links cut; up to 10 minutes
	$(PROGRAMS) $(TEST) -tags faults,$(LONG) -timeout 40m -v -run 'TestFaults|TestEveryCrash' ./internal/lab/chaos
	@if [ "$$(id -u)" -eq 0 ] && ip netns list >/dev/null 2>&1; then tools/netns.sh && tools/netns.sh sums; else \
		echo "LEFT OUT: links cut between network namespaces, which needs root and iproute2"; fi

.PHONY: clean
clean: ## remove what make built
	rm -rf bin dist
