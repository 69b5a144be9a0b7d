-- Managed by primetime (roles/collector); edits are lost
-- Client reports (docs/formats/events.md). A report has one exact form, so it has no room for a viewer's name or an
-- error's text. primetime/data/storage/spool/client_report.py reads the same form.

local MAX_BYTES, MAX_VERSION = 200, 32
local DEVICES = { phone = true, tablet = true, computer = true, tv = true, other = true }
local START = '[{"report":1,"version":'
local FORM = ('^%[{"report":1,"version":"(%w[%w._+-]*)","device":"(%l+)","acked":%[N,N,N,N,N,N,N,N%],'
    .. '"retries":N,"refusals":N,"errors":N}%]$'):gsub("N", "%%d%%d?%%d?")

local M = {}

function M.is_meant(body)
    return body:sub(1, #START) == START
end

-- Returns the report's line for the spool, or nil, an HTTP status and an error message. The line starts with a tab,
-- which no event contains, so the shipper finds reports without parsing events.
function M.line(body)
    local version, device
    if #body <= MAX_BYTES then version, device = body:match(FORM) end
    if not version or #version > MAX_VERSION or not DEVICES[device] then
        return nil, 400, "the client report does not have its exact form, or is not alone in its batch"
    end
    if ngx.shared.counters:get("spool reads_reports") ~= true then
        return nil, 503, "the shipper of this host has not started, or is too old for client reports"
    end
    return "\t" .. body:sub(2, -2) .. "\n"
end

return M
