# shellcheck shell=bash
# Puts a new event on sale in a playground, for the examples of the manual. http-api.md explains each step.
#
#     source docs/build/example-event.sh
#
# Sets API, ORGANISATION, VENUE and EVENT, and AUTH to the Authorization header of the organisation's owner.

API=http://127.0.0.1:8080/api/v1
AUTH="Authorization: Bearer $(rowctl token --role organiser --subject olga)"

ORGANISATION=$(curl -s "$API/organisations" -H "$AUTH" --json '{"name": "Town Hall"}' | jq -r .id)

VENUE=$(jq --arg owner "$ORGANISATION" '{name: "Town Hall", city: "Lyon", country: "France",
        timeZone: "Europe/Paris", organisationId: $owner, seatMap: .}' cluster/assets/sample/concert-hall.json |
    curl -s "$API/venues" -H "$AUTH" --json @- | jq -r .id)

EVENT=$(curl -s "$API/events" -H "$AUTH" --json @- <<END | jq -r .id
{"name": "Summer concert", "description": "Songs and dances", "category": "concert",
 "organisationId": "$ORGANISATION", "venueId": "$VENUE",
 "date": "$(date -u -d '+60 days' +%FT19:00:00Z)", "saleStartDate": "2020-01-01T00:00:00Z",
 "currency": "EUR", "prices": {"Premium": 80, "Stalls": 50, "Circle": 35, "Boxes": 60}}
END
)

# Sells the best free seat for cash, and prints the booking with its ticket.
sell_ticket() {
    local booking
    booking=$(curl -s "$API/events/$EVENT/bookings" -H "$AUTH" \
        --json '{"bestAvailable": {"quantity": 1, "categories": ["Premium"]}}' | jq -r .bookingId)
    curl -fsS "$API/bookings/$booking/confirm-direct" -H "$AUTH" \
        --json '{"tender": "cash", "amount": 80, "reference": "till-1"}'
}

curl -fsS -X POST "$API/events/$EVENT/publish" -H "$AUTH" -o /dev/null
