class Room < ActiveRecord::Base
  attribute :cleaning_time, :interval
  has_many :bookings
  scope :free, ->(from, to) { where.not(id: Booking.where("nights && daterange(?, ?)", from, to).select(:room_id)) }
  scope :about, ->(text) { where("words @@ websearch_to_tsquery('english', ?)", text) }
end
