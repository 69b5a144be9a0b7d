-- Managed by primetime (roles/collector); edits are lost
-- The names that an event's show may have: a declared show, or name-YYYYMMDD for a date in the calendar of a series.
-- primetime/topology/shows/series.py is the other half. The time of day plays no part, so late events are accepted too.

local config = require "collector.config"

local floor = math.floor

local AHEAD_DAYS = 366 -- each name costs keys in Redis and a table in the warehouse, so their number is limited

local declared -- also caches the broadcasts that were seen
local calendars

local M = {} -- has `names` of the declared shows, the most `votes_per_viewer` of any poll, and the pages' `origins`

local function as_sent(origin) -- by browsers
    return origin:match("^(https://.+):443$") or origin:match("^(http://.+):80$") or origin
end

function M.load()
    local file = dofile(config.shows_file)
    local is_complete = file.names[1] and file.series and file.votes_per_viewer and file.origins
    assert(is_complete, config.shows_file .. " is incomplete")
    declared, calendars = {}, file.series
    for _, show in ipairs(file.names) do declared[show] = show end
    M.names, M.votes_per_viewer, M.origins = file.names, file.votes_per_viewer, {}
    for _, origin in ipairs(file.origins) do M.origins[as_sent(origin)] = as_sent(origin) end
end

-- Returns the days since 1970 of a date given as digits, or nil if there is no such date.
local function day_number(year, month, day)
    local y, m = tonumber(year), tonumber(month) - 3 -- a year that starts in March ends with its leap day
    if m < 0 then y, m = y - 1, m + 12 end
    local days = 365 * y + floor(y / 4) - floor(y / 100) + floor(y / 400) + floor((153 * m + 2) / 5) + day - 719469
    return os.date("!%Y%m%d", days * 86400) == year .. month .. day and days or nil
end

-- Returns the declared show to which a name belongs: "quiz" for "quiz-20261128". Returns nil if there is none.
function M.declared(name)
    if declared[name] then return declared[name] end
    local series, year, month, day = name:match("^(.+)%-([12]%d%d%d)(%d%d)(%d%d)$")
    local calendar = calendars[series]
    local days = calendar and day_number(year, month, day)
    if not days or days < calendar.first_day or (days - calendar.first_day) % calendar.repeat_days ~= 0 then return end
    if days > math.max(ngx.time() / 86400, calendar.first_day) + AHEAD_DAYS then return end
    declared[name] = series
    return series
end

M.load()

return M
