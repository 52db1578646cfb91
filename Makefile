.DEFAULT_GOAL := help

# Only what `make` alone should list has a comment behind its target. The benchmarks and long suites are in .ci/suites.mk.

BIN   := bin/consul
ARGS  ?=
DATA  ?= bin/data

# Releases are built and scanned with the toolchain in go.mod, even if Go is set not to switch toolchains.
WITH_RELEASE_GO = GOTOOLCHAIN=$(shell sed -n 's/^toolchain //p' go.mod)

# All targets compile with the same flags, so that each package is compiled once. disable_pgv omits 5 MB of Envoy's code that nothing
# calls. The binary is stripped, so debug information would be discarded. The compiler and the linker need a third less CPU time with
# fewer garbage collections and one thread each; Go already runs one of them per core.
TAGS := disable_pgv
TOOL := '-toolexec=env GOGC=800 GOMEMLIMIT=1GiB GOMAXPROCS=1'
export CGO_ENABLED := 0
export GOFLAGS := -trimpath -tags=$(TAGS) -gcflags=all=-dwarf=false $(TOOL) $(shell go env GOFLAGS)

BROWSER_TAGS := $(TAGS),browser

GROUPS := Daily work: build run changed test check; \
	Single checks: fmt lint vet race-core race e2e; \
	Releases: package package-test release platforms vulnerabilities picture; \
	More: suites

help:
	@$(call list,$(GROUPS),Makefile)

suites: ## List the benchmarks and long suites
	@$(call list,$(SUITE_GROUPS),.ci/suites.mk)

# list prints a file's targets in groups. The last group also gets all other targets.
list = awk -F':.*\#\# ' -v groups='$(1)' ' \
	function show(name) { if (!shown[name]++) printf "  %-15s %s\n", name, text[name] } \
	/^[a-z0-9-]+:.*\#\# / { all[++targets] = $$1; text[$$1] = $$2 } \
	END { \
		count = split(groups, group, "; *"); \
		for (g = 1; g <= count; g++) { \
			split(group[g], part, ":"); printf "%s%s:\n", (g > 1 ? "\n" : ""), part[1]; \
			n = split(part[2], names, " "); for (i = 1; i <= n; i++) show(names[i]); \
		} \
		for (i = 1; i <= targets; i++) show(all[i]); \
	}' $(2)

run: build ## Build, and run a single server with the web interface and the mesh (ARGS="-flag …" adds flags)
	./$(BIN) agent -server -bootstrap -ui -bind 127.0.0.1 -grpc-port 8502 -data-dir $(DATA) $(ARGS)

# What `consul version` reports. Git is asked directly, because the Go tool records nothing with -buildvcs=false.
# VERSION=X.Y.Z overrides the tag.
LINKED = -X $(shell go list -m)/cmd/consul/version.linked
STAMP  = $(LINKED)Version=$(or $(VERSION),$(shell git describe --tags --match 'v*' --exact-match --dirty=+dirty 2>/dev/null)) \
	$(LINKED)Revision=$(shell git describe --always --exclude '*' --abbrev=8 --dirty=+CHANGES 2>/dev/null) \
	$(LINKED)Date=$(shell git log -1 --format=%cI 2>/dev/null)

build: ## Build ./bin/consul, stripped
	go build -ldflags '-s -w $(STAMP)' -o $(BIN) ./cmd/consul

# The table at the top of the changelog has each release's version and revision, newest first.
LAST_RELEASE = $(shell awk '/^\| [0-9.]+ \| `/ { print $$2; exit }' CHANGELOG.md 2>/dev/null)
revision     = $(or $(shell awk -F'`' 'index($$0, "| $(1) | `") == 1 { print $$2 }' CHANGELOG.md),$(1))

# PLATFORM="linux/amd64 …" builds only those.
package: ## Packages for Debian, Red Hat, containers and all platforms, below bin/package
	packaging/build.sh $(PLATFORM)

release: ## Packages, images, checksums, SBOM and notes of VERSION=X.Y.Z, in bin/release
	$(WITH_RELEASE_GO) packaging/release.sh "$(VERSION)" $(PLATFORM)

# CASES="upgrade systemd" runs only those files of packaging/test; PREVIOUS is the revision or .deb to upgrade.
package-test: ## Install and use the files of `make package` in a fresh Debian, and run its images (needs root)
	for p in debootstrap rpmbuild systemd-nspawn skopeo umoci runc jq dig; do command -v $$p >/dev/null || \
		apt-get install -y -q debootstrap rpm systemd-container skopeo umoci runc jq dnsutils || exit 1; done
	PREVIOUS="$(or $(PREVIOUS),$(call revision,$(LAST_RELEASE)))" packaging/test/run.sh

# The tiers are described in docs/design/testing.md. The target vet makes the separate analysis of `go test` redundant.
GOTEST := go test -vet=off

# The packages of `make e2e`, and all others. The manual's examples are among the others, so `make test` runs the real binary too.
E2E    = $(filter-out %/manual,$(shell go list ./cmd/consul/e2e/...))
OTHERS = $(filter-out $(E2E),$(shell go list ./...))

# The tests allocate much and keep little, so fewer garbage collections save CPU time. The commands under test must not see the
# address, token or certificates that the shell has exported for a real agent.
QUICKTEST = env $(addprefix -u ,$(filter CONSUL_%,$(.VARIABLES))) GOGC=400 $(GOTEST) -short -p 4 $(OVERLAP) $(if $(SUMMARIZE),-v)

# Linking the test binaries costs more CPU time than running them. Go does not cache them, but it reuses those in the directory of -o
# that are up to date. They take 2 GB; KEEP= discards them.
KEEP ?= $(if $(CI),,bin/tests)

# Only -v reports skipped tests. .ci/summarize lists them and hides the rest, unless ARGS asks for other output.
SUMMARIZE = $(if $(filter -v -v=% -json -list% -bench%,$(ARGS)),,.ci/summarize)

test: ## The quick tests (ARGS=-short=false adds the long tests of the same packages)
	@$(SUMMARIZE) $(MAKE) --no-print-directory test-rounds

# -o names a binary after the last element of its package's path, so round n tests the nth package of each name.
test-rounds:
ifeq ($(KEEP),)
	@$(QUICKTEST) $(OTHERS) $(ARGS)
else
	@n=1 status=0; \
	while round=$$(printf '%s\n' $(or $(OTHERS),$(error go list found no packages)) | awk -F/ -v n=$$n '++seen[$$NF] == n') || exit 1; test -n "$$round"; do \
		$(QUICKTEST) -ldflags '-s -w' -o $(KEEP)/$$n/ $$round $(ARGS) || status=1; \
		n=$$((n + 1)); \
	done; exit $$status
endif

SINCE ?= main

changed: ## The quick tests of the packages that have changed since main, or SINCE=REVISION, without their importers
	@changed=$$(.ci/changed '$(SINCE)') || exit 1; \
	packages=$$(printf '%s\n' $(OTHERS) | grep -Fx "$$changed") || { echo 'no package with quick tests has changed since $(SINCE)'; exit 0; }; \
	$(SUMMARIZE) $(QUICKTEST) $$packages $(ARGS)

check: fmt lint vet race e2e ## Everything a change must pass

vet: ## go vet, including the tests behind build tags
	go vet -tags bench,$(BROWSER_TAGS) ./...

# Tests with whole agents mostly wait, so more of them run in parallel than there are cores.
OVERLAP ?= -parallel 4

# The race detector needs a C compiler. RACE= runs the same tests without it.
RACE ?= -race
GORACETEST = $(if $(RACE),CGO_ENABLED=1) $(GOTEST) $(RACE)

# OMIT=%/NAME skips a package.
e2e: ## The tests with agents in separate processes, with the race detector
	@$(GORACETEST) $(OVERLAP) -timeout 30m $(filter-out $(OMIT),$(E2E)) $(ARGS)

race: ## The tests of all other packages, including the long ones, with the race detector
	@$(GORACETEST) $(OVERLAP) -timeout 30m $(OTHERS) $(ARGS)

race-core: ## The quick tests of the most concurrent packages, with the race detector
	@$(GORACETEST) -short $(OVERLAP) ./supervisor ./actors/raft ./actors/gossip ./actors/lib/request/dispatch $(ARGS)

fmt: ## Fail if a file is not gofmt'd
	@files=$$(gofmt -l .) && test -z "$$files" || { echo "$$files" >&2; exit 1; }

# The first run builds the linter, which takes minutes. Each work tree has a cache of its own: the linter reads files again where it
# has found them first.
lint: export GOLANGCI_LINT_CACHE := $(CURDIR)/bin/lint-cache
lint: ## golangci-lint, as .golangci.yml has it
	go run github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.16.0 run

# VULNDB=file:///DIRECTORY selects a local copy of the database.
export VULNDB ?= https://vuln.go.dev

vulnerabilities: ## Fail if a release would call code with a known vulnerability
	$(WITH_RELEASE_GO) go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 -db $(VULNDB) -tags $(TAGS) ./cmd/consul

# Each other operating system, and one 32-bit processor. The binaries are discarded, so they are not optimized.
PLATFORMS := windows/amd64 darwin/arm64 freebsd/amd64 linux/arm

platforms: ## Build the program for the other platforms, and the tests for macOS
	@for p in $(PLATFORMS); do \
		echo "$$p"; GOOS=$${p%/*} GOARCH=$${p#*/} go build -gcflags 'all=-N -l -dwarf=false' -ldflags '-s -w' -o /dev/null ./cmd/consul || exit 1; \
	done
	GOOS=darwin GOARCH=arm64 go vet ./...

# FROM is a version or a revision, which is built from the git history, or the path of a binary.
FROM ?= $(LAST_RELEASE)
FROM_BINARY = $(or $(wildcard $(FROM)),bin/releases/$(FROM)/consul)

bin/releases/%/consul:
	@git rev-parse -q --verify '$(call revision,$*)^{commit}' || \
		{ echo "$* is not a file, a release or a revision in this clone; a shallow clone needs git fetch --unshallow" >&2; exit 1; }
	rm -rf $(@D) && mkdir -p $(@D)/source
	git archive $(call revision,$*) | tar -x -C $(@D)/source
	go -C $(@D)/source build -buildvcs=false -ldflags '-s -w' -o ../consul ./cmd/consul; status=$$?; rm -rf $(@D)/source; exit $$status

picture: ## Regenerate the README's picture, and other screenshots of the map in bin/pictures (needs Chromium)
	mkdir -p bin/pictures
	$(GOTEST) -tags $(BROWSER_TAGS) -count=1 -run '^TestMap$$' ./cmd/consul/e2e/browser -args -picture $(CURDIR)/bin/pictures
	cp bin/pictures/map-50-light.png docs/mesh.png

include .ci/suites.mk

# Every target is a command; none is a file.
.PHONY: $(shell sed -n 's/^\([a-z][a-z0-9-]*\):.*/\1/p' $(MAKEFILE_LIST))
