-- The worker of `cargo xtask bench durable` for Tarantool: the work of `src/durable/measure.rs`, in the directory that the argument names.
--
-- It has a table in memory with four tree indexes, and flushes its log. The writers are fibers inside the server, so no network is used.

local bit, box, clock, digest, fiber = require('bit'), require('box'), require('clock'), require('digest'), require('fiber')

local UPDATES_MIN, STRIDE, BATCH, NOTE_BYTES = 1000000, 7919, 1000, 75

---@type fun(): number
local now = clock.monotonic
---Notes are parts of this text, because Lua would take long to compute them.
---@type string
local pool = digest.base64_encode(digest.urandom(2 ^ 20), { nowrap = true })
---The duration of each of the last updates in milliseconds, in ascending order.
---@type number[]
local times = {}

---Returns 25 characters that look random.
---@param number integer
---@return string
local function id(number)
    local mixed = (number + 1ULL) * 0x9e3779b97f4a7c15ULL
    return bit.tohex(mixed, 16) .. bit.tohex(mixed * 0xf39cc0605cedc835ULL, 9)
end

---@param number integer
---@return string
local function note(number)
    local at = number * 101 % (#pool - NOTE_BYTES)
    return pool:sub(at + 1, at + NOTE_BYTES)
end

local function open()
    box.cfg { work_dir = arg[1], wal_mode = 'fsync', memtx_memory = 4e9, log = 'log', log_level = 2, feedback_enabled = false }
end

---@param objects integer
---@param writers integer
---@param seconds number
---@return number rate
local function update(objects, writers, seconds)
    local start, done = now(), fiber.channel(writers)
    ---@param first integer
    local function write(first)
        for number = first, math.max(objects, UPDATES_MIN) - 1, writers do
            local key, text, began = id(number * STRIDE % objects), note(number + objects + writers), now()
            if began - start > seconds then break end
            assert(box.space.thing:update(key, { { '=', 5, text } }))
            times[#times + 1] = (now() - began) * 1e3
        end
    end
    times = {}
    for first = 0, writers - 1 do
        fiber.create(function() done:put({ pcall(write, first) }) end)
    end
    for _ = 1, writers do assert(unpack(done:get())) end
    local rate = #times / (now() - start)
    table.sort(times)
    return rate
end

---@type table<string, fun(objects: integer): number>
local measure = {
    load = function(objects)
        local start = now()
        open()
        local things = box.schema.space.create('thing')
        for field = 1, 4 do things:create_index('by' .. field, { parts = { field, 'string' }, unique = field <= 2 }) end
        for first = 0, objects - 1, BATCH do
            box.atomic(function()
                for n = first, math.min(objects, first + BATCH) - 1 do
                    things:insert { id(n), 'object-' .. n, 'group-' .. n % 1000, 'node-' .. n % 499, note(n) }
                end
            end)
        end
        -- By default, it saves once an hour. So a start reads this state, and replays all updates.
        box.snapshot()
        return (now() - start) * 1e6 / objects
    end,
    one = function(objects) return update(objects, 1, 3) end,
    many = function(objects) return update(objects, 64, 600) end,
    updates = function() return #times end,
    tail = function() return times[math.floor(#times * 0.999) + 1] end,
    slowest = function() return times[#times] end,
    start = function(objects)
        local start = now()
        open()
        assert(#box.space.thing:get(id(objects - 1))[5] == NOTE_BYTES)
        return (now() - start) * 1e3
    end,
}

for line in io.lines() do
    local request, objects = line:match('(%S+) (%d+)')
    io.stdout:write(measure[request](tonumber(objects, 10)), '\n')
    io.stdout:flush()
end
os.exit(0)
