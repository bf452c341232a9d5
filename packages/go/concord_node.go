// A node library for `concord check --node`. It speaks version 1 of the node protocol.
//
// One process serves all nodes, so handlers must keep all state in Durable and Volatile. They must
// not depend on goroutines, clocks, random numbers or the order of a map; use timers, Now, Choose
// and FreshID.
// A simulation does not copy the state, so it must not refer to a global value that handlers change.

package concord

import (
	"bytes"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"runtime"
	"sort"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// Under concord, the program may print before Run. A test that imports it keeps its output.
var answerOutput = func() *os.File {
	if os.Getenv("CONCORD_NODE") == "" {
		return nil
	}
	return reserveStdout()
}()

// The profile must include the real timers that start before Run.
func init() {
	if answerOutput != nil {
		runtime.MemProfileRate = 1
	}
}

// reserveStdout returns the file for answers, and sends all later prints to standard error.
func reserveStdout() *os.File {
	output := os.Stdout
	os.Stdout = os.Stderr
	return output
}

// Body is a convenient type for the body of a message. Any value that marshals to JSON works.
type Body = map[string]any

// Message is a message from a node such as "a" or "n0", or a call from a client such as "c7".
type Message struct {
	Src, Dest string
	Body      json.RawMessage
}

// Operation is a client's call. Reply and Returned are nil until it has returned.
type Operation struct {
	ID          uint64
	Node        int
	Body, Reply json.RawMessage
	Invoked     int
	Returned    *int
}

// Node runs the registered handlers. D and V must survive a round trip through encoding/json, so
// their fields must be exported, and no map, slice or pointer that changes may be stored twice.
// Both start as zero values.
type Node[D, V any] struct {
	// Durable survives a crash. It is saved before a step's messages leave.
	Durable D
	// Volatile is erased by a crash.
	Volatile V
	// LetterIDs names the nodes "a", "b", ... as in reports, and not "n0", "n1", ...
	LetterIDs bool

	handlers          map[string]func(Message) error
	timerHandlers     map[string]func() error
	periodic          timerDurations
	invariants        map[string]func([]json.RawMessage) error
	localInvariants   map[string]func(json.RawMessage) error
	historyInvariants map[string]func([]Operation, []json.RawMessage) error
	observers         map[string]func() any
	start             func() error

	id             string
	ids            []string
	timers         timerDurations
	resets         map[string]bool
	choices, drawn []int
	seed           *uint32
	time           *float64
	hasReadClock   bool
	isHandling     bool
	sends, replies [][2]any
	instances      map[int]nodeInstance[D, V]
	// The number of ids that the node has drawn, or nil if the command does not count them.
	freshIDs *int
	// The seed of the order of fresh ids, unless they have the first order.
	idSeed      *uint32
	reversesIDs bool
	realTimers  realTimerProfile
	// The work that was running before Run, or "".
	earlierWork string
}

// A node of a simulation, between two requests.
type nodeInstance[D, V any] struct {
	state    nodeSnapshot[D, V]
	time     *float64
	freshIDs *int
	idSeed   *uint32
}

type nodeRequest struct {
	Protocol, Node, Nodes int
	State                 *json.RawMessage
	Inputs                []nodeInput
	Choices               []int
	Seed                  *uint32
	Time                  *float64
	FreshIDs              *int    `json:"fresh_ids"`
	IDSeed                *uint32 `json:"id_seed"`
	ReversedIDs           bool    `json:"reversed_ids"`
	Instance              *int
	Resume                bool
	Skip                  []string
	Invariant             *string
	Views                 []json.RawMessage
	Calls                 []Operation
}

type nodeInput struct {
	Type, Name    string
	ID            uint64
	From          int
	Body, Durable json.RawMessage
	Choices       []int
	Seed          *uint32
	Time          *float64
	FreshIDs      *int `json:"fresh_ids"`
}

// The state is wrapped, so that the field `durable` of an answer is never null.
type durableState[D any] struct {
	Value D `json:"value"`
}

type nodeSnapshot[D, V any] struct {
	Durable  D              `json:"durable"`
	Volatile V              `json:"volatile"`
	Timers   timerDurations `json:"timers"`
}

// The milliseconds of each timer, or nil. Without any duration, the JSON is a list of names.
type timerDurations map[string]*float64

func (timers timerDurations) MarshalJSON() ([]byte, error) {
	for _, millis := range timers {
		if millis != nil {
			return json.Marshal(map[string]*float64(timers))
		}
	}
	return json.Marshal(sortedKeys(timers))
}

func (timers *timerDurations) UnmarshalJSON(data []byte) error {
	var names []string
	if json.Unmarshal(data, &names) != nil {
		return json.Unmarshal(data, (*map[string]*float64)(timers))
	}
	*timers = timerDurations{}
	for _, name := range names {
		(*timers)[name] = nil
	}
	return nil
}

// Panics of these types end a step.
type (
	choiceNeeded    int
	timeNeeded      struct{}
	failedAssertion string
	unsupportedStep string
)

// NewNode returns a node without handlers. Register them, then call Run.
func NewNode[D, V any]() *Node[D, V] {
	return &Node[D, V]{
		handlers:          map[string]func(Message) error{},
		timerHandlers:     map[string]func() error{},
		periodic:          timerDurations{},
		invariants:        map[string]func([]json.RawMessage) error{},
		localInvariants:   map[string]func(json.RawMessage) error{},
		historyInvariants: map[string]func([]Operation, []json.RawMessage) error{},
		observers:         map[string]func() any{},
		start:             func() error { return nil },
		instances:         map[int]nodeInstance[D, V]{},
	}
}

// Handle registers the handler of calls and messages whose body has this type.
// An error or a panic in any handler is a counterexample.
func (n *Node[D, V]) Handle(bodyType string, handler func(Message) error) {
	n.handlers[bodyType] = handler
}

// OnStart registers a function that runs at the first start and after each crash. It may send.
func (n *Node[D, V]) OnStart(hook func() error) { n.start = hook }

// OnTimer registers a one-shot timer, which fires once after SetTimer.
func (n *Node[D, V]) OnTimer(name string, hook func() error) {
	marshalExactly(name, "the name of a timer", sent)
	n.timerHandlers[name] = hook
}

// Every registers a periodic timer, which is set at each start and fires until CancelTimer.
func (n *Node[D, V]) Every(name string, hook func() error, period ...time.Duration) {
	n.periodic[name] = millisOr(period, nil)
	n.OnTimer(name, hook)
}

// View registers a function that returns the value on which all nodes must agree.
func (n *Node[D, V]) View(view func() any) { n.observers["view"] = view }

// Ops registers a function that returns the calls that a client could make now.
func (n *Node[D, V]) Ops(ops func() []Body) {
	n.observers["ops"] = func() any { return append([]Body{}, ops()...) }
}

// Invariant registers a predicate on the views of all nodes; the view of a crashed node is null.
// It returns nil if it holds, and otherwise the reason.
func (n *Node[D, V]) Invariant(name string, predicate func(views []json.RawMessage) error) {
	n.invariants[name] = predicate
}

// LocalInvariant registers an invariant on each view except null, which keeps a CRDT's search small.
func (n *Node[D, V]) LocalInvariant(name string, predicate func(view json.RawMessage) error) {
	n.localInvariants[name] = predicate
}

// HistoryInvariant registers an invariant on the calls so far, in the order of invocation, and the views.
func (n *Node[D, V]) HistoryInvariant(name string, predicate func(calls []Operation, views []json.RawMessage) error) {
	n.historyInvariants[name] = predicate
}

// ID returns the name of this node, such as "a" or "n0".
func (n *Node[D, V]) ID() string { return n.id }

// NodeIDs returns the names of all nodes, including this one.
func (n *Node[D, V]) NodeIDs() []string { return append([]string{}, n.ids...) }

// Send sends a copy of body to a node, or to a client as the reply to its call.
// It panics if the recipient is unknown or the body is not JSON data, so the result is always nil.
func (n *Node[D, V]) Send(dest string, body any) error {
	for index, id := range n.ids {
		if id == dest {
			n.sends = append(n.sends, [2]any{index, marshalExactly(body, "body", sent)})
			return nil
		}
	}
	call, err := strconv.ParseUint(strings.TrimPrefix(dest, "c"), 10, 64)
	if err != nil || !strings.HasPrefix(dest, "c") {
		panic(fmt.Errorf("unknown recipient %q; the nodes are %q", dest, n.ids))
	}
	n.replies = append(n.replies, [2]any{call, marshalExactly(body, "body", sent)})
	return nil
}

// Reply replies to msg. To reply in a later step, store msg.Src and Send to it.
func (n *Node[D, V]) Reply(msg Message, body any) error {
	if id, ok := mustUnmarshal[map[string]json.RawMessage](msg.Body)["msg_id"]; ok {
		fields := mustUnmarshal[map[string]json.RawMessage](marshalExactly(body, "body", sent))
		fields["in_reply_to"] = id
		body = fields
	}
	return n.Send(msg.Src, body)
}

// SetTimer sets or restarts a registered timer, to fire after a duration.
// Without one, it has the period that Every gave it, or else may fire at any later time.
func (n *Node[D, V]) SetTimer(name string, after ...time.Duration) {
	if n.timerHandlers[name] == nil {
		panic(fmt.Errorf("unknown timer %q; register it with OnTimer or Every", name))
	}
	n.timers[name] = millisOr(after, n.periodic[name])
	if n.timers[name] != nil {
		n.resets[name] = true
	}
}

// CancelTimer cancels a timer, if it is set.
func (n *Node[D, V]) CancelTimer(name string) {
	delete(n.timers, name)
	delete(n.resets, name)
}

// Choose returns a number below count, which is at most 100. A search tries each one.
// It ends the step with a panic if it needs a choice; do not recover from that.
func (n *Node[D, V]) Choose(count int) int {
	if len(n.choices) > 0 {
		choice := n.choices[0]
		n.choices = n.choices[1:]
		return choice
	}
	if n.seed == nil || count < 1 || count > 100 {
		panic(choiceNeeded(count))
	}
	choice := int(randomBits(*n.seed, len(n.drawn)) % uint32(count))
	n.drawn = append(n.drawn, choice)
	return choice
}

// FreshID returns an id that no node draws twice, even after a data loss. It replaces a random UUID.
// A check covers two orders of the ids, so a later one may be smaller. Each walk has a random order.
func (n *Node[D, V]) FreshID() string {
	if !n.isHandling {
		panic("only a handler that concord runs can draw a fresh id")
	}
	if n.freshIDs == nil {
		panic(unsupportedStep("`FreshID` needs a newer release of `concord`"))
	}
	drawn := *n.freshIDs
	*n.freshIDs = drawn + 1
	index := sort.SearchStrings(n.ids, n.id)
	// The ids go down and up in turn, so that no node can rely on their order.
	rank := (drawn ^ 1) + 1
	if n.reversesIDs {
		return fmt.Sprintf("id%03d-%d", rank^511, index^7)
	}
	// The last dash keeps one id from being a prefix of another.
	if n.idSeed != nil {
		return fmt.Sprintf("id%03d-%d-%d", randomBits(*n.idSeed, 8*drawn+index)%1000, drawn, index)
	}
	return fmt.Sprintf("id%03d-%d", rank, index)
}

// Now returns the virtual time since the first start. A search has no later time, so Now then ends
// the step with a panic; do not recover from that.
func (n *Node[D, V]) Now() time.Duration {
	if n.time == nil {
		panic(timeNeeded{})
	}
	n.hasReadClock = true
	return time.Duration(math.Round(*n.time * float64(time.Millisecond)))
}

// Assert ends the step with a counterexample unless the condition holds.
func (n *Node[D, V]) Assert(condition bool, format string, args ...any) {
	if !condition {
		panic(failedAssertion(fmt.Sprintf(format, args...)))
	}
}

// Run answers requests until standard input ends.
func (n *Node[D, V]) Run() error {
	if answerOutput == nil {
		answerOutput = reserveStdout()
	}
	// With one processor, a new goroutine runs only when the handler waits, and not by luck.
	runtime.GOMAXPROCS(1)
	runtime.MemProfileRate = 0
	n.realTimers.isLinked = linksAfterFunc()
	n.earlierWork = n.findEarlierWork()
	decoder, encoder := json.NewDecoder(os.Stdin), json.NewEncoder(answerOutput)
	for {
		var request nodeRequest
		if err := decoder.Decode(&request); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if request.Protocol != 1 {
			return fmt.Errorf("unsupported protocol version %d", request.Protocol)
		}
		n.ids = nil
		for index := 0; index < request.Nodes; index++ {
			id := fmt.Sprint("n", index)
			if n.LetterIDs {
				id = string(rune('a' + index))
			}
			n.ids = append(n.ids, id)
		}
		if err := encoder.Encode(n.respond(request)); err != nil {
			return err
		}
	}
}

// respond answers a request, also if the node's code panics.
func (n *Node[D, V]) respond(request nodeRequest) (answer Body) {
	defer func() {
		switch cause := recover().(type) {
		case choiceNeeded:
			answer = Body{"choose": cause}
		case timeNeeded:
			answer = Body{"needs_time": true}
		case unsupportedStep:
			answer = Body{"unsupported": string(cause)}
		case failedAssertion:
			answer = Body{"assertion": string(cause) + shortTrace()}
		default:
			// The cause is nil both after a return and after panic(nil).
			if answer == nil {
				answer = Body{"error": fmt.Sprint("panic: ", cause, shortTrace())}
			}
		}
		if request.Invariant != nil && (answer["choose"] != nil || answer["needs_time"] != nil) {
			answer = Body{"error": "an invariant cannot use a choice or the time"}
		}
		if len(n.drawn) > 0 {
			answer["choices"] = n.drawn
		}
	}()
	n.choices, n.drawn, n.seed, n.time = nil, nil, nil, nil
	if request.Invariant != nil {
		return n.check(request)
	}
	return n.answer(request)
}

func (n *Node[D, V]) check(request nodeRequest) Body {
	var err error
	if local, isLocal := n.localInvariants[*request.Invariant]; isLocal {
		for _, view := range request.Views {
			if err == nil && string(view) != "null" {
				err = local(view)
			}
		}
	} else if request.Calls != nil {
		err = n.historyInvariants[*request.Invariant](request.Calls, request.Views)
	} else {
		err = n.invariants[*request.Invariant](request.Views)
	}
	if err != nil {
		return Body{"holds": false, "why": err.Error()}
	}
	return Body{"holds": true}
}

func (n *Node[D, V]) answer(request nodeRequest) Body {
	n.id = n.ids[request.Node]
	n.sends, n.replies, n.resets = nil, nil, nil
	isLive := request.Instance != nil
	// The audit relies on these steps running on live objects, with no copy between them.
	for _, input := range append(n.load(request), request.Inputs...) {
		if isLive {
			n.seed = input.Seed
		}
		if err := n.apply(input); err != nil {
			return Body{"error": err.Error()}
		}
	}
	answer := Body{
		"timers":     n.timers,
		"sends":      append([][2]any{}, n.sends...),
		"replies":    append([][2]any{}, n.replies...),
		"invariants": sortedKeys(n.invariants),
	}
	if len(n.resets) > 0 {
		answer["reset"] = sortedKeys(n.resets)
	}
	if len(n.localInvariants) > 0 {
		answer["local_invariants"] = sortedKeys(n.localInvariants)
	}
	if len(n.historyInvariants) > 0 {
		answer["history_invariants"] = sortedKeys(n.historyInvariants)
	}
	if n.freshIDs != nil && *n.freshIDs > 0 {
		answer["fresh_ids"] = *n.freshIDs
	}
	if request.IDSeed != nil {
		answer["id_seed"] = *request.IDSeed
	}
	skips := map[string]bool{}
	for _, field := range request.Skip {
		skips[field] = isLive
	}
	if !skips["state"] {
		answer["state"] = marshalExactly(n.snapshot(), "state", restored)
		answer["durable"] = mustMarshal(durableState[D]{n.Durable})
	}
	if request.Time != nil {
		n.time = request.Time
	}
	n.hasReadClock = false
	for _, field := range sortedKeys(n.observers) {
		if !skips[field] {
			answer[field] = marshalExactly(n.observers[field](), field, sent)
		}
	}
	if isLive {
		if n.hasReadClock {
			answer["view_reads_clock"] = true
		}
		answer["instance"] = request.Instance
		n.instances[*request.Instance] = nodeInstance[D, V]{n.snapshot(), n.time, n.freshIDs, n.idSeed}
	}
	return answer
}

func (n *Node[D, V]) snapshot() nodeSnapshot[D, V] {
	return nodeSnapshot[D, V]{n.Durable, n.Volatile, n.timers}
}

// load resumes or restores the node of a request. It returns its start if it is new.
func (n *Node[D, V]) load(request nodeRequest) (start []nodeInput) {
	node := nodeInstance[D, V]{freshIDs: request.FreshIDs, idSeed: request.IDSeed}
	if request.Resume {
		var isKept bool
		if node, isKept = n.instances[*request.Instance]; !isKept {
			panic("an earlier step of this instance has failed")
		}
	} else if request.State != nil {
		node.state = mustUnmarshal[nodeSnapshot[D, V]](*request.State)
	} else if len(request.Inputs) == 0 || request.Inputs[0].Durable == nil {
		start = []nodeInput{{Type: "restart", Choices: request.Choices, Seed: request.Seed, Time: new(float64)}}
	}
	// An instance returns only after a step that succeeds, so requests after a failure fail too.
	if request.Instance != nil {
		delete(n.instances, *request.Instance)
	}
	n.Durable, n.Volatile, n.timers, n.time = node.state.Durable, node.state.Volatile, node.state.Timers, node.time
	n.freshIDs, n.idSeed = node.freshIDs, node.idSeed
	n.reversesIDs = request.ReversedIDs
	return start
}

func (n *Node[D, V]) apply(input nodeInput) error {
	n.sends, n.replies, n.resets, n.choices = nil, nil, map[string]bool{}, input.Choices
	n.drawn, n.time = nil, input.Time
	n.isHandling = true
	defer func() { n.isHandling = false }()
	switch input.Type {
	case "restart":
		if input.Durable != nil {
			n.Durable = mustUnmarshal[durableState[D]](input.Durable).Value
		}
		if input.FreshIDs != nil {
			n.freshIDs = input.FreshIDs
		}
		n.Volatile, n.timers = *new(V), timerDurations{}
		for name, period := range n.periodic {
			n.timers[name] = period
		}
		return n.runHandler(n.start)
	case "timer":
		if _, isPeriodic := n.periodic[input.Name]; !isPeriodic {
			n.CancelTimer(input.Name)
		}
		return n.runHandler(n.timerHandlers[input.Name])
	}
	var body struct{ Type string }
	if json.Unmarshal(input.Body, &body) != nil || n.handlers[body.Type] == nil {
		return fmt.Errorf("no handler for %s; a body must be an object whose type is one of %q", input.Body, sortedKeys(n.handlers))
	}
	src := n.ids[input.From]
	if input.Type == "call" {
		src = fmt.Sprint("c", input.ID)
	}
	handler := n.handlers[body.Type]
	return n.runHandler(func() error { return handler(Message{Src: src, Dest: n.id, Body: input.Body}) })
}

// runHandler runs a handler. It ends the check if that leaves work which no step would include.
func (n *Node[D, V]) runHandler(handler func() error) error {
	if n.earlierWork != "" {
		refuseWork(n.earlierWork+" was started before Run", "remove it")
	}
	// A fresh time slice keeps the scheduler from running a new goroutine to its end during a short handler.
	// The count follows, because an earlier goroutine can end here.
	runtime.Gosched()
	// A step that has failed, or has lacked a choice, may have left work that it had no chance to end.
	goroutines, timers := runtime.NumGoroutine(), n.realTimers.pending
	err := n.realTimers.record(func() error {
		err := handler()
		// This precedes the update of the profile, during which a goroutine could do its work and end.
		if err == nil && runtime.NumGoroutine() > goroutines && !n.goroutinesEnd(goroutines) {
			refuseWork("a goroutine is still running after its step", "wait for it there")
		}
		return err
	})
	if err != nil {
		return err
	}
	if n.realTimers.pending > timers {
		refuseWork("a timer of time.AfterFunc is still set or stored after its step", "stop and drop it there")
	}
	return nil
}

func refuseWork(problem, remedy string) {
	panic(unsupportedStep(fmt.Sprintf("%s, so no check can explore it; %s, or use SetTimer", problem, remedy)))
}

// findEarlierWork names a piece of work that is running already, or returns "".
func (n *Node[D, V]) findEarlierWork() string {
	yieldUntil(1)
	// The first stack is that of the caller. The main goroutine has no creator.
	for _, stack := range strings.Split(goroutineStacks(), "\n\n")[1:] {
		if _, creator, ok := strings.Cut(stack, "\ncreated by "); ok && !strings.HasPrefix(creator, "os/signal.") {
			function, _, _ := strings.Cut(creator, "\n")
			return "a goroutine of " + strings.Fields(function)[0]
		}
	}
	if n.realTimers.update(); n.realTimers.pending > 0 {
		return "a timer of time.AfterFunc"
	}
	return ""
}

// The stack of a goroutine that has not begun lacks an offset after its line.
var unstartedGoroutine = regexp.MustCompile(`\[runnable\]:\n.*\(\)\n.*:\d+\n`)

// goroutinesEnd returns whether the new goroutines have done their work. One outlives the signal that it is done.
func (n *Node[D, V]) goroutinesEnd(count int) bool {
	data := func() string {
		// The snapshot reports a state that is not JSON data.
		text, _ := json.Marshal([]any{n.snapshot(), n.sends, n.replies})
		return string(text)
	}
	if unstartedGoroutine.MatchString(goroutineStacks()) {
		return false
	}
	before := data()
	return yieldUntil(count) && data() == before
}

// yieldUntil lets other goroutines run, and returns whether at most count are left.
func yieldUntil(count int) bool {
	for turn := 0; turn < 100 && runtime.NumGoroutine() > count; turn++ {
		runtime.Gosched()
	}
	return runtime.NumGoroutine() <= count
}

func goroutineStacks() string {
	buffer := make([]byte, 1<<16)
	return string(buffer[:runtime.Stack(buffer, true)])
}

// Go lists no timers, but the heap profile shows the live objects that time.AfterFunc has allocated.
type realTimerProfile struct {
	// Whether the program contains time.AfterFunc. The profile makes handlers about ten times slower.
	isLinked bool
	// The number of records at the last update.
	records int
	// Whether the program has ever called time.AfterFunc.
	isUsed  bool
	pending int
}

// linksAfterFunc returns whether the program may call time.AfterFunc. The linker drops the names of unused functions.
func linksAfterFunc() bool {
	path, _ := os.Executable()
	program, err := os.ReadFile(path)
	// A literal with the separators would find itself.
	return err != nil || bytes.Contains(program, fmt.Appendf(nil, "%ctime.AfterFunc%c", 0, 0))
}

// record runs a handler with a profile of every allocation.
func (profile *realTimerProfile) record(handler func() error) error {
	if !profile.isLinked {
		return handler()
	}
	runtime.MemProfileRate = 1
	defer func() {
		runtime.MemProfileRate = 0
		profile.update()
	}()
	return handler()
}

func (profile *realTimerProfile) update() {
	// A new place of allocation adds a record at once, so most programs need no collection.
	if count, _ := runtime.MemProfile(nil, true); count != profile.records && !profile.isUsed {
		profile.records = count
		profile.isUsed, _ = findRealTimers()
	}
	if !profile.isUsed {
		return
	}
	// Only a collection publishes the counts. The scheduler may hold on to a stopped timer during the first one.
	for round, before := 0, profile.pending; round < 3; round++ {
		runtime.GC()
		if _, profile.pending = findRealTimers(); profile.pending <= before {
			return
		}
	}
}

// The functions through which time.AfterFunc allocates a timer. Others allocate the scheduler's list of timers, which stays.
var allocator = regexp.MustCompile(`^(runtime\.malloc|runtime\.newobject|time\.newTimer)`)

// findRealTimers returns whether the heap profile has a call of time.AfterFunc, and the number of its live objects.
func findRealTimers() (isUsed bool, live int) {
	var records []runtime.MemProfileRecord
	count, fits := runtime.MemProfile(nil, true)
	for !fits {
		records = make([]runtime.MemProfileRecord, count)
		count, fits = runtime.MemProfile(records, true)
	}
	for _, record := range records[:count] {
		frames := runtime.CallersFrames(record.Stack())
		frame, _ := frames.Next()
		for allocator.MatchString(frame.Function) {
			frame, _ = frames.Next()
		}
		if frame.Function == "time.AfterFunc" {
			isUsed = true
			live += int(record.InUseObjects())
		}
	}
	return isUsed, live
}

// randomBits returns the 32 random bits with this index. Close seeds give unrelated bits.
func randomBits(seed uint32, index int) uint32 {
	bits := seed + 0x9e3779b9*uint32(index+1)
	for round := 0; round < 2; round++ {
		bits = (bits ^ bits>>16) * 0x45d9f3b
	}
	return bits ^ bits>>16
}

// millisOr returns an optional duration in milliseconds.
func millisOr(duration []time.Duration, fallback *float64) *float64 {
	if len(duration) == 0 {
		return fallback
	}
	millis := float64(duration[0]) / float64(time.Millisecond)
	return &millis
}

// The way in which the JSON of a value is decoded.
type valueDecoding int

const (
	// The recipient chooses the types.
	sent valueDecoding = iota
	// The library restores the value into its own type.
	restored
	// The library restores the value into an interface, where each number becomes a float64.
	restoredUntyped
)

// marshalExactly returns the JSON of a value. It panics if encoding/json would silently lose a part.
func marshalExactly(value any, name string, decoding valueDecoding) json.RawMessage {
	// Marshaling comes first, because it rejects cycles, which findLoss would follow forever.
	data := mustMarshal(value)
	if loss := findLoss(reflect.ValueOf(value), decoding); loss != "" {
		panic("not JSON data: " + name + loss)
	}
	return data
}

// findLoss returns the path and the description of a part that JSON would lose, or "".
func findLoss(value reflect.Value, decoding valueDecoding) (loss string) {
	if !value.IsValid() {
		return ""
	}
	if value.Kind() == reflect.Interface {
		if decoding == restored {
			decoding = restoredUntyped
		}
		return findLoss(value.Elem(), decoding)
	}
	if marshalsItself(value) || value.CanInt() || value.CanUint() {
		if decoding == restoredUntyped {
			return findRounded(value)
		}
		return ""
	}
	switch value.Kind() {
	case reflect.String:
		if !utf8.ValidString(value.String()) {
			return fmt.Sprintf(" is the invalid UTF-8 string %q", value.String())
		}
	case reflect.Pointer:
		if decoding != sent && value.Elem().Kind() == reflect.Pointer && value.Elem().IsNil() {
			return " is a pointer to a nil pointer, which is restored as nil"
		}
		return findLoss(value.Elem(), decoding)
	case reflect.Slice, reflect.Array:
		for index := 0; index < value.Len(); index++ {
			if loss := findLoss(value.Index(index), decoding); loss != "" {
				return fmt.Sprintf("[%d]%s", index, loss)
			}
		}
	case reflect.Map:
		for entry := value.MapRange(); entry.Next(); {
			key := entry.Key()
			found := findLoss(key, sent) + findLoss(entry.Value(), decoding)
			if found == "" {
				continue
			}
			// The least one is reported, because the order of a map differs between processes.
			if found = fmt.Sprintf("[%#v]%s", key, found); loss == "" || found < loss {
				loss = found
			}
		}
	case reflect.Struct:
		for _, field := range fieldsOf(value.Type()) {
			// An error means that the field is behind an embedded pointer that is nil.
			item, err := value.FieldByIndexErr(field.Index)
			if err != nil || item.IsZero() {
				continue
			}
			if field.omission != "" {
				return fmt.Sprintf(".%s is %s of %s", field.Name, field.omission, value.Type())
			}
			if loss := findLoss(item, decoding); loss != "" {
				return "." + field.Name + loss
			}
		}
	}
	return loss
}

// marshalsItself returns whether a value defines its own JSON, as time.Time does.
func marshalsItself(value reflect.Value) bool {
	if value.CanAddr() && value.Kind() != reflect.Pointer {
		value = value.Addr()
	}
	if value.Type().NumMethod() == 0 || !value.CanInterface() {
		return false
	}
	switch value.Interface().(type) {
	case json.Marshaler, encoding.TextMarshaler, json.Number, *json.Number:
		return true
	}
	return false
}

// Strings are matched too, so that the digits in them are skipped.
var stringOrNumber = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|[\d.eE+-]+`)

// findRounded describes an integer in the JSON of a value that a float64 would change, or returns "".
func findRounded(value reflect.Value) string {
	if value.CanInt() && math.Abs(float64(value.Int())) < 1<<53 || value.CanUint() && value.Uint() < 1<<53 {
		return ""
	}
	for _, token := range stringOrNumber.FindAllString(string(mustMarshal(value.Interface())), -1) {
		number, _ := strconv.ParseFloat(token, 64)
		if !strings.ContainsAny(token, `".eE`) && strconv.FormatFloat(number, 'f', -1, 64) != token {
			return fmt.Sprintf(" has the integer %s inside an interface, which restores it as a float64", token)
		}
	}
	return ""
}

// A field of a struct, or of a struct that it embeds.
type jsonField struct {
	reflect.StructField
	key string
	// The reason why encoding/json omits the field, or "".
	omission string
}

var knownFields = map[reflect.Type][]jsonField{}

// fieldsOf returns the fields of a struct, except those with the tag `json:"-"`.
func fieldsOf(structType reflect.Type) []jsonField {
	fields, isKnown := knownFields[structType]
	if isKnown {
		return fields
	}
	// An empty entry ends the recursion for a struct that embeds a pointer to itself.
	knownFields[structType] = nil
	for index := 0; index < structType.NumField(); index++ {
		field := structType.Field(index)
		key, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		target := field.Type
		if target.Kind() == reflect.Pointer {
			target = target.Elem()
		}
		isEmbedded := field.Anonymous && target.Kind() == reflect.Struct
		switch {
		case field.Tag.Get("json") == "-":
		case isEmbedded && key == "":
			for _, inner := range fieldsOf(target) {
				inner.Index = append([]int{index}, inner.Index...)
				fields = append(fields, inner)
			}
		case !isEmbedded && !field.IsExported():
			fields = append(fields, jsonField{field, "", "an unexported field"})
		case key == "":
			fields = append(fields, jsonField{field, field.Name, ""})
		default:
			fields = append(fields, jsonField{field, key, ""})
		}
	}
	// Among the fields with one key, encoding/json keeps at most the outermost.
	for index, field := range fields {
		for other, rival := range fields {
			if other != index && field.key != "" && rival.key == field.key && len(rival.Index) <= len(field.Index) {
				fields[index].omission = "a field that has the JSON key of another field"
			}
		}
	}
	knownFields[structType] = fields
	return fields
}

func mustMarshal(value any) json.RawMessage {
	data, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return data
}

func mustUnmarshal[T any](data json.RawMessage) (value T) {
	if err := json.Unmarshal(data, &value); err != nil {
		panic(err)
	}
	return value
}

func sortedKeys[T any](table map[string]T) []string {
	keys := []string{}
	for key := range table {
		keys = append(keys, key)
	}
	sort.Strings(keys)
	return keys
}

// shortTrace returns the innermost frames of the node's own code. It has no addresses, which would
// differ between processes.
func shortTrace() string {
	_, library, _, _ := runtime.Caller(0)
	callers := make([]uintptr, 32)
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers)])
	var lines []string
	for more := true; more && len(lines) < 5; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if frame.File == library && strings.HasSuffix(frame.Function, ".Run") {
			break
		}
		if frame.File != library && !strings.HasPrefix(frame.Function, "runtime.") {
			lines = append(lines, fmt.Sprintf("\n  at %s (%s:%d)", frame.Function, filepath.Base(frame.File), frame.Line))
		}
	}
	return strings.Join(lines, "")
}
